// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import java.util.List;

/**
 * The fraction is a parameter because the residual grows as it falls, which clients must undo.
 *
 * @param fraction of the deltas that a client uploads
 * @param scale times the fraction is the factor on the residual in the personal model
 */
@Choice(
    name = "personal-residual",
    purpose =
        "Plain top-k with this `fraction` of the deltas. Each site's personal model"
            + " is the global model plus `scale` · `fraction` times the deltas that it has"
            + " not sent yet.")
public record PersonalResidualTopK(
    @Parameter(fallback = 0.1, above = true, to = 0.5) double fraction,
    @Parameter(fallback = 10, above = true, to = 100) double scale)
    implements TrainingMethod {

  @Override
  public List<String> requires() {
    return List.of(
        "encoding.reference=delta",
        "encoding.error-feedback=true",
        "encoding.fraction=" + fraction);
  }

  @Override
  public List<String> suggests() {
    return List.of("encoding.index=smallest", "encoding.value=f16");
  }
}
