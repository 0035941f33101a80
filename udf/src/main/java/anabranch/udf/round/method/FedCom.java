// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import java.util.List;

/**
 * @param rate γ, the job's learning rate
 */
@Choice(
    name = "fedcom",
    purpose =
        "Twenty local steps, quantized to 8 bits or compressed by any other"
            + " `encoding.preset`.",
    source = "Haddadpour et al., arXiv 2007.01154")
public record FedCom(@Parameter(fallback = 1, above = true) double rate) implements TrainingMethod {

  @Override
  public List<String> requires() {
    return List.of("aggregation.optimizer=sgd(%s)".formatted(rate));
  }

  @Override
  public List<String> suggests() {
    return List.of("encoding.preset=probabilistic(8, plain)", "training.steps=20");
  }
}
