// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

/**
 * How far a segment's aggregator has come.
 *
 * @param nextOrder number of the first order that it has not come to; of those before, only folds
 *     may be undone
 * @param tally of the open round and those before
 */
public record SegmentProgress(long nextOrder, Tally tally) {

  public static final SegmentProgress START =
      new SegmentProgress(0, new Tally(0, 0, false, false, false));

  /**
   * What a segment counts.
   *
   * @param weight Σω of what was folded since the last step
   * @param steps that its server optimizer has taken
   * @param unpublished whether there was a step since the segment was published
   * @param lost whether a contribution since the last step is gone from the log
   * @param spoiled whether the last step was left out for that, or for a wrong mask
   */
  public record Tally(
      long weight, long steps, boolean unpublished, boolean lost, boolean spoiled) {}
}
