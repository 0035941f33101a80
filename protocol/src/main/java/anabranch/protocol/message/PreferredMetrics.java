// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;
import java.util.List;

/** The metrics of a round report that describe a model's quality. */
@Internal
public final class PreferredMetrics {

  /** Without {@code stop.metric}, the first one that the sites report is a run's score. */
  public static final List<String> NAMES =
      List.of("heldOutAuc", "heldOutAccuracy", "heldOutScore", "heldOutLoss", "accuracy", "loss");

  private PreferredMetrics() {}
}
