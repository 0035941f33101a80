// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import java.util.List;

/**
 * @param step by which every weight moves in a round
 * @param momentum β of the clients' gradients
 */
@Choice(
    name = "sign-sgd",
    purpose =
        "One gradient per round, one bit per weight, and a majority vote. With `momentum`"
            + " this is Signum. Supports `encoding.error-feedback`.",
    source = "Bernstein et al., arXiv 1810.05291")
public record SignSgd(
    @Parameter(fallback = 0.001, above = true) double step,
    @Parameter(fallback = 0, to = 1, below = true) double momentum)
    implements TrainingMethod {

  @Override
  public List<String> requires() {
    return List.of(
        "aggregation.rule=majority-vote",
        "aggregation.optimizer=sgd(%s)".formatted(step),
        "encoding.value=affine",
        "encoding.bits=1",
        "encoding.fit=mean-magnitude");
  }

  @Override
  public List<String> suggests() {
    return List.of("training.steps=1", "aggregation.clipping=none");
  }
}
