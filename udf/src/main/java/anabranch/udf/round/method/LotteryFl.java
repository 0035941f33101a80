// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import java.util.List;

/**
 * @param keep share of the weights that is left in the end
 * @param prune share of those left that goes at a time
 * @param accuracy that a client has to have reached for that, 0 to 1
 */
@Choice(
    name = "lotteryfl",
    purpose =
        "Each site prunes its own subnetwork, resets it to the initial weights, and uploads"
            + " only that subnetwork. All sites download the whole model.",
    source = "Li et al., arXiv 2008.03371")
public record LotteryFl(
    @Parameter(fallback = 0.5, above = true, to = 1) double keep,
    @Parameter(fallback = 0.2, above = true, to = 1) double prune,
    @Parameter(fallback = 0.5, to = 1) double accuracy)
    implements TrainingMethod {

  @Override
  public List<String> requires() {
    return List.of(
        "encoding.reference=weights",
        "encoding.index=bitmap",
        "encoding.fraction=1",
        "aggregation.clipping=none",
        "aggregation.rule=coordinate-count-mean");
  }

  @Override
  public boolean prunes() {
    return true;
  }
}
