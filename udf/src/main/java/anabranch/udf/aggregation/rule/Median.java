// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.rule;

import anabranch.udf.choice.Choice;

/** The value in the middle, or the mean of the two there. */
@Choice(
    name = "median",
    purpose =
        "The unweighted coordinate-wise median. Tolerates fewer than half Byzantine" + " sites.",
    source = "Yin et al., arXiv 1803.01498, definition 1")
public record Median() implements GatheringRule {

  @Override
  public double combine(float[] values) {
    int upper = values.length / 2;
    int lower = (values.length - 1) / 2;
    return ((double) values[lower] + values[upper]) / 2;
  }
}
