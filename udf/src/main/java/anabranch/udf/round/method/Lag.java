// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import anabranch.udf.round.method.TrainingMethod.Continuity;
import java.util.List;

/**
 * @param laziness Σξ, the weight of the last ten steps of the model in the threshold
 * @param patience rounds after which a client sends in any case
 */
@Choice(
    name = "lag",
    purpose =
        "The server reuses a site's last update until the next one differs enough. Intended"
            + " for full-batch gradients and the same sites in every round.",
    source = "Chen et al., arXiv 1805.09965")
public record Lag(
    @Parameter(fallback = 0.8, to = 100) double laziness,
    @Parameter(fallback = 100, from = 1) int patience)
    implements TrainingMethod {

  @Override
  public List<String> requires() {
    return List.of("encoding.value=f32");
  }

  @Override
  public List<String> suggests() {
    return List.of("training.steps=1");
  }

  @Override
  public Continuity continuity() {
    return Continuity.SUMMED;
  }
}
