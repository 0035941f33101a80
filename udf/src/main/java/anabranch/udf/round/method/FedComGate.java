// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import anabranch.udf.round.method.TrainingMethod.Continuity;
import java.util.List;

/**
 * @param rate γ, the job's learning rate
 */
@Choice(
    name = "fedcomgate",
    purpose =
        "`fedcom` with gradient tracking: each site corrects its gradients by how its"
            + " updates differed from the mean. Intended for non-IID sites that take part in every"
            + " round.",
    source = "Haddadpour et al., arXiv 2007.01154")
public record FedComGate(@Parameter(fallback = 1, above = true) double rate)
    implements TrainingMethod {

  @Override
  public List<String> requires() {
    return List.of("aggregation.optimizer=sgd(%s)".formatted(rate), "training.momentum=0");
  }

  @Override
  public List<String> suggests() {
    return List.of("encoding.preset=probabilistic(8, plain)", "training.steps=20");
  }

  @Override
  public Continuity continuity() {
    return Continuity.SAME_CLIENTS;
  }
}
