// SPDX-License-Identifier: Apache-2.0
package example;

import anabranch.udf.aggregation.rule.GatheringRule;
import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/** Combines each element of the updates from its smallest and its largest value. */
@Choice(name = "midrange", purpose = "Interpolates between the minimum and the maximum.")
public record Midrange(@Parameter(fallback = 0.5, to = 1) double position)
    implements GatheringRule {

  @Override
  public double combine(float[] sorted) {
    return (1 - position) * sorted[0] + position * sorted[sorted.length - 1];
  }
}
