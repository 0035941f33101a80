// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.rule;

import anabranch.protocol.codec.DecodedSegment;
import anabranch.udf.choice.Choice;

/**
 * sign(Σ sign x). Weights do not count: who says that he has many samples would have the majority.
 */
@Choice(
    name = "majority-vote",
    purpose =
        "Each update votes on the sign of each element; a tie leaves it unchanged. The"
            + " step size is the rate of `sgd(…)`, which must be small.",
    source = "Bernstein et al., arXiv 1810.05291")
public record MajorityVote() implements SummingRule {
  @Override
  public boolean givesDirection() {
    return true;
  }

  @Override
  public int sums() {
    return 1;
  }

  @Override
  public void add(long[][] sums, DecodedSegment values, long weight, double scaledWeight) {
    for (int j = 0; j < values.count(); j++) {
      sums[0][values.dense() ? j : values.indices()[j]] +=
          Long.signum(weight) * (long) Math.signum(values.values()[j]);
    }
  }

  @Override
  public void mean(
      long[][] sums, int from, int count, long totalWeight, double unit, double[] mean) {
    for (int i = 0; i < count; i++) {
      mean[i] = Long.signum(sums[0][from + i]);
    }
  }
}
