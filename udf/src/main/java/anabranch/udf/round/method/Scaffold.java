// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import java.util.List;

/**
 * @param share of all clients that is in a round
 * @param memory what a round leaves of all control variates
 */
@Choice(
    name = "scaffold",
    purpose =
        "Control variates against client drift, with equal weights and no more traffic than"
            + " FedAvg. `share` is the fraction of all sites in a round; at 1, the job derives it."
            + " With `memory` below 1,"
            + " the variates of sites that have left decay.",
    source = "Karimireddy et al., arXiv 1910.06378")
public record Scaffold(
    @Parameter(fallback = 1, above = true, to = 1) double share,
    @Parameter(fallback = 0.99, to = 1) double memory)
    implements TrainingMethod {

  @Override
  public List<String> requires() {
    return List.of(
        "aggregation.optimizer=control-variate(%s, %s)".formatted(share, memory),
        "aggregation.rule=weighted-mean",
        "aggregation.clipping=none",
        "round.max-samples=1",
        "round.trigger=synchronous",
        "training.momentum=0",
        "encoding.reference=delta",
        "encoding.error-feedback=false");
  }

  @Override
  public List<String> suggests() {
    return List.of("training.steps=20");
  }
}
