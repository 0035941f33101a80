// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;
import java.util.List;
import java.util.Map;

/**
 * The last part of an update in a masked round, if its sender masks metrics. The other components
 * are those of a {@link ClientUpdate}.
 */
@Internal
public record ClientMetrics(
    String clientId,
    long session,
    long planId,
    long round,
    int part,
    int parts,
    long samples,
    Map<String, Double> metrics,
    MaskedMetrics masked) {

  public ClientMetrics {
    metrics = Map.copyOf(metrics);
  }

  /** The same part without its masked metrics. */
  public ClientUpdate asUpdate() {
    return new ClientUpdate(
        clientId, session, planId, round, part, parts, samples, metrics, List.of());
  }
}
