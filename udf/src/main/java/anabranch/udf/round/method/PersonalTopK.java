// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import java.util.List;

/**
 * @param own share of what sets a client's model apart that it keeps from round to round
 */
@Choice(
    name = "personal-top-k",
    purpose =
        "Each site's model is the global model plus a personal offset. It uploads the"
            + " largest 10% of its deltas.")
public record PersonalTopK(@Parameter(fallback = 0.25, to = 1) double own)
    implements TrainingMethod {

  @Override
  public List<String> requires() {
    return List.of("encoding.reference=delta");
  }

  @Override
  public List<String> suggests() {
    return List.of("encoding.preset=top-k(0.1, f16)");
  }
}
