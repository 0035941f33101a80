// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation;

/** The arithmetic of the averaged version. */
public final class RunningMean {

  private RunningMean() {}

  /**
   * a + share·(w − a), in double precision and rounded once.
   *
   * @param mean a, not changed; null where there is none yet, which gives w
   * @param values w, of the same length, not changed
   * @param share from 0 to 1
   * @return a new array
   */
  public static float[] next(float[] mean, float[] values, double share) {
    if (mean == null) {
      return values.clone();
    }
    float[] next = new float[values.length];
    for (int i = 0; i < next.length; i++) {
      next[i] =
          Float.isInfinite(mean[i])
              ? values[i]
              : (float) (mean[i] + share * ((double) values[i] - mean[i]));
    }
    return next;
  }
}
