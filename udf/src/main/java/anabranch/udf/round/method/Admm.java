// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import java.util.List;

/**
 * @param keep share of the weights that is left
 * @param penalty ρ that draws the others to 0
 * @param rounds before they are cut
 */
@Choice(
    name = "admm",
    purpose =
        "The pruning of ESMFL. For `rounds` rounds a penalty drives all but the largest"
            + " weights to 0. After that only the largest are trained and uploaded.",
    source = "Lin et al., arXiv 2009.01867")
public record Admm(
    @Parameter(fallback = 0.1, above = true, to = 1) double keep,
    @Parameter(fallback = 0.3) double penalty,
    @Parameter(fallback = 10) int rounds)
    implements TrainingMethod {

  /** Changes of pruned weights are 0, and this index leaves those out. */
  @Override
  public List<String> requires() {
    return List.of(
        "encoding.reference=delta",
        "encoding.index=smallest",
        "aggregation.optimizer=sgd",
        "aggregation.clipping=none");
  }
}
