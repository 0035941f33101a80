// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.rule;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * The mean of what is left between the extremes.
 *
 * @param share of the updates, rounded down, that is left out at each end
 */
@Choice(
    name = "trimmed-mean",
    purpose =
        "The unweighted coordinate-wise mean without the lowest and the highest `share`"
            + " of values. Tolerates a smaller share of Byzantine sites.",
    source = "Yin et al., arXiv 1803.01498, definition 2")
public record TrimmedMean(@Parameter(fallback = 0.2, to = 0.5, below = true) double share)
    implements GatheringRule {

  @Override
  public double combine(float[] values) {
    // 0.29 · 100 is a little less than 29.
    int cut = (int) (share * values.length + 1e-9);
    double sum = 0;
    for (int i = cut; i < values.length - cut; i++) {
      sum += values[i];
    }
    return sum / (values.length - 2 * cut);
  }
}
