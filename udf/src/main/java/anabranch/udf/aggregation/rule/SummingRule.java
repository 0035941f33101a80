// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.rule;

import anabranch.protocol.codec.DecodedSegment;

/**
 * A rule that adds each update to sums as it comes, so that memory does not grow with the cohort.
 * Sums are whole numbers: their order changes no bit.
 */
public non-sealed interface SummingRule extends AggregationRule {

  /**
   * Whether the first sum holds the weighted values, the mean is proportional to it, and the other
   * sums do not depend on the values. Only then can values be split into magnitude bands.
   */
  default boolean isLinear() {
    return false;
  }

  /** Sums that are kept of each element, at least 1; all begin at 0. */
  int sums();

  /**
   * Adds one update. Indices and magnitudes were checked when it was admitted.
   *
   * @param sums as many arrays as {@link #sums()}, each as long as the segment has coefficients
   * @param weight ω of the update; below 0 to take back what was added before
   * @param scaledWeight ω in units of the round's grid, see {@link
   *     anabranch.udf.aggregation.FixedPointGrid#units}
   */
  void add(long[][] sums, DecodedSegment values, long weight, double scaledWeight);

  /**
   * What the updates say together.
   *
   * @param from first coefficient
   * @param count of coefficients
   * @param totalWeight Σω over all updates, above 0
   * @param unit of the round's grid as a number
   * @param mean written from the front; NaN for a coefficient that no update lists, if the rule
   *     {@link #leavesOutUnlisted}
   */
  void mean(long[][] sums, int from, int count, long totalWeight, double unit, double[] mean);
}
