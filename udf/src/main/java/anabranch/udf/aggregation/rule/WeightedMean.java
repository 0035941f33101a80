// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.rule;

import anabranch.protocol.codec.DecodedSegment;
import anabranch.udf.aggregation.FixedPointGrid;
import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Choice;
import java.util.Set;

/** Σωx / Σω over all updates. */
@Choice(
    name = "weighted-mean",
    purpose =
        "FedAvg: the mean weighted by sample count. Elements that a sparse update omits"
            + " count as 0.",
    source = "McMahan et al., arXiv 1602.05629, algorithm 1")
public record WeightedMean() implements SummingRule {

  @Override
  public boolean isLinear() {
    return true;
  }

  @Override
  public int sums() {
    return 1;
  }

  @Override
  public void add(long[][] sums, DecodedSegment values, long weight, double scaledWeight) {
    add(sums[0], values, scaledWeight);
  }

  @Override
  public void mean(
      long[][] sums, int from, int count, long totalWeight, double unit, double[] mean) {
    long[] sum = sums[0];
    // Conversion and division in loops of their own: in one they wait for each other.
    for (int i = 0; i < count; i++) {
      mean[i] = sum[from + i];
    }
    for (int i = 0; i < count; i++) {
      mean[i] = mean[i] * unit / totalWeight;
    }
  }

  /** Adds ωx, rounded to whole units, to a sum. */
  static void add(long[] sum, DecodedSegment values, double scaledWeight) {
    if (values.dense()) {
      FixedPointGrid.add(sum, values.values(), 0, values.count(), scaledWeight);
    } else {
      addSparse(sum, values.indices(), values.values(), values.count(), scaledWeight);
    }
  }

  private static void addSparse(
      long[] sum, int[] indices, float[] values, int count, double scaledWeight) {
    for (int j = 0; j < count; j++) {
      sum[indices[j]] += FixedPointGrid.units(scaledWeight, values[j]);
    }
  }

  @Override
  public Set<Capability> supports() {
    return Set.of(Capability.WEIGHTED_MEAN);
  }
}
