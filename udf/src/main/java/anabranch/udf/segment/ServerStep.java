// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.codec.Reference;
import anabranch.udf.aggregation.optimizer.ServerOptimizer;
import java.util.Arrays;

/**
 * Moves a segment by what a round's contributions say together. Roundings are fixed (the mean in
 * double precision, the optimizer's operations, the new float32), the same on every machine. A
 * result beyond the greatest float32 saturates there: a version is always finite, so it can always
 * be loaded again.
 *
 * @param optimizer of the round
 * @param moments what the optimizer keeps of the segment, changed in place
 * @param number of the step, from 1
 */
public record ServerStep(ServerOptimizer optimizer, float[][] moments, long number) {

  /**
   * Elements that go through each operation together. One loop over all operations takes four times
   * as long: conversions between float and double then wait for one another.
   */
  private static final int RUN = 1024;

  /** What contributions say together, a run of elements at a time. */
  public interface Mean {

    /**
     * @param mean written from the front; NaN for an element of which nobody says anything
     */
    void of(int from, int count, double[] mean);

    /** Whether there may be such elements. */
    boolean isPartial();
  }

  /**
   * The next values.
   *
   * @param model values before, all finite; not changed
   * @param reference of the contributions
   * @return a new array, all finite; an element of which nobody says anything stays as it is
   */
  public float[] next(float[] model, Mean mean, Reference reference) {
    float[] next = new float[model.length];
    double[] run = new double[Math.min(RUN, next.length)];
    for (int from = 0; from < next.length; from += RUN) {
      int count = Math.min(RUN, next.length - from);
      mean.of(from, count, run);
      step(run, count, model, from, reference, mean.isPartial());
      if (reference == Reference.DELTA) {
        for (int i = 0; i < count; i++) {
          next[from + i] = finite(model[from + i] + run[i]);
        }
      } else {
        for (int i = 0; i < count; i++) {
          next[from + i] = finite(run[i]);
        }
      }
      if (mean.isPartial()) {
        keepUnsaid(run, count, model, from, from, next);
      }
    }
    return next;
  }

  /**
   * What is to be added to the values that clients hold, where contributions are changes.
   *
   * @param residual what they lack so far, null for nothing; not changed
   * @param length of the segment
   * @return a new array, each element rounded to float32 once, all finite
   */
  public float[] change(float[] residual, Mean mean, int length) {
    return change(residual, mean, length, false);
  }

  /**
   * @param keepsNan whether a NaN that cannot mean an absent element stays, for the caller to find
   */
  float[] change(float[] residual, Mean mean, int length, boolean keepsNan) {
    boolean nanIsAbsent = !keepsNan || mean.isPartial();
    float[] change = new float[length];
    double[] run = new double[Math.min(RUN, length)];
    for (int from = 0; from < length; from += RUN) {
      int count = Math.min(RUN, length - from);
      mean.of(from, count, run);
      step(run, count, null, from, Reference.DELTA, mean.isPartial());
      for (int i = 0; i < count; i++) {
        double said = nanIsAbsent && Double.isNaN(run[i]) ? 0 : run[i];
        change[from + i] = finite(said + (residual == null ? 0 : residual[from + i]));
      }
    }
    return change;
  }

  /**
   * One run through the optimizer. What it keeps of an element moves only if somebody has a say.
   */
  private void step(
      double[] run, int count, float[] model, int from, Reference reference, boolean partial) {
    float[][] before = new float[partial ? moments.length : 0][];
    for (int array = 0; array < before.length; array++) {
      before[array] = Arrays.copyOfRange(moments[array], from, from + count);
    }
    if (reference == Reference.DELTA) {
      optimizer.step(run, count, moments, from, number);
    } else {
      optimizer.stepTowards(run, count, model, moments, from, number);
    }
    for (float[] array : moments) {
      // An infinite moment would turn every later step into NaN or 0.
      for (int i = from; i < from + count; i++) {
        array[i] = finite(array[i]);
      }
    }
    for (int array = 0; array < before.length; array++) {
      keepUnsaid(run, count, before[array], 0, from, moments[array]);
    }
  }

  private static void keepUnsaid(
      double[] run, int count, float[] kept, int keptFrom, int from, float[] values) {
    for (int i = 0; i < count; i++) {
      if (Double.isNaN(run[i])) {
        values[from + i] = kept[keptFrom + i];
      }
    }
  }

  // A branch that is never taken costs less than Math.min and Math.max on every element.
  private static float finite(double value) {
    float rounded = (float) value;
    return Float.isInfinite(rounded) ? Math.copySign(Float.MAX_VALUE, rounded) : rounded;
  }
}
