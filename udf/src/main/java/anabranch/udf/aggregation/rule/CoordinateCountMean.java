// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.rule;

import anabranch.protocol.codec.DecodedSegment;
import anabranch.udf.choice.Choice;

/** Σωx / Σω for each element over the updates that list it. */
@Choice(
    name = "coordinate-count-mean",
    purpose =
        "The weighted mean over only the updates that contain an element; if none does,"
            + " it keeps its value. For sites that train part of the model.",
    source = "Diao et al., arXiv 2010.01264")
public record CoordinateCountMean() implements SummingRule {

  private static final int UNITS = 0;
  private static final int PRESENCE = 1;

  @Override
  public boolean leavesOutUnlisted() {
    return true;
  }

  @Override
  public boolean isLinear() {
    return true;
  }

  @Override
  public int sums() {
    return 2;
  }

  @Override
  public void add(long[][] sums, DecodedSegment values, long weight, double scaledWeight) {
    WeightedMean.add(sums[UNITS], values, scaledWeight);
    long[] presence = sums[PRESENCE];
    int count = values.count();
    for (int j = 0; j < count; j++) {
      presence[values.dense() ? j : values.indices()[j]] += weight;
    }
  }

  @Override
  public void mean(
      long[][] sums, int from, int count, long totalWeight, double unit, double[] mean) {
    long[] units = sums[UNITS];
    long[] presence = sums[PRESENCE];
    for (int i = 0; i < count; i++) {
      // 0 · unit / 0 is NaN.
      mean[i] = units[from + i] * unit / presence[from + i];
    }
  }
}
