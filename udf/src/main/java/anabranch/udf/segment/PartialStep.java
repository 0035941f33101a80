// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.udf.message.Untrained;
import java.util.Arrays;
import java.util.List;

/**
 * Keeps a step away from a segment's untrained elements. The optimizer sees no change there, and
 * whatever it writes to their values and moments is undone.
 */
final class PartialStep {

  private final Untrained untrained;
  private final float[][] moments;
  private final float[][] momentsBefore;

  /**
   * @param untrained null if all elements were trained
   * @param arrays how many of the moments belong to the optimizer
   */
  PartialStep(Untrained untrained, float[][] moments, int arrays) {
    this.untrained = untrained;
    this.moments = moments;
    this.momentsBefore = new float[untrained == null ? 0 : arrays][];
    Arrays.setAll(momentsBefore, array -> moments[array].clone());
  }

  /**
   * Replaces the mean of the untrained elements by "no change".
   *
   * @param model the values before the step if the mean is of weights; null if it is of deltas
   */
  ServerStep.Mean neutral(ServerStep.Mean mean, float[] model) {
    if (untrained == null) {
      return mean;
    }
    List<Integer> edges = untrained.edges();
    return new ServerStep.Mean() {
      @Override
      public void of(int from, int count, double[] run) {
        mean.of(from, count, run);
        for (int edge = 0; edge < edges.size(); edge += 2) {
          int end = Math.min(edges.get(edge + 1), from + count);
          for (int i = Math.max(edges.get(edge), from); i < end; i++) {
            run[i - from] = model == null ? 0 : model[i];
          }
        }
      }

      @Override
      public boolean isPartial() {
        return mean.isPartial();
      }
    };
  }

  /**
   * Undoes the step for the untrained elements, and returns {@code after}.
   *
   * @param before null for zeros
   */
  float[] undo(float[] before, float[] after) {
    if (untrained != null) {
      untrained.restore(before, after);
      for (int array = 0; array < momentsBefore.length; array++) {
        untrained.restore(momentsBefore[array], moments[array]);
      }
    }
    return after;
  }
}
