// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

/**
 * Lets buffers hold infinities, such as attention masks do, while all arithmetic stays finite. In
 * updates and sums the largest float32 stands for an infinity of the same sign. An element of the
 * model stays infinite while the result is that value, and no finite element becomes infinite.
 */
public final class InfiniteBuffers {
  private InfiniteBuffers() {}

  /** Replaces infinities by the largest float32; returns the same array if it has none. */
  public static float[] saturated(float[] values) {
    float[] finite = values;
    for (int i = 0; i < values.length; i++) {
      if (Float.isInfinite(values[i])) {
        finite = finite == values ? values.clone() : finite;
        finite[i] = Math.copySign(Float.MAX_VALUE, values[i]);
      }
    }
    return finite;
  }

  /** Puts the infinities of {@code before} back into {@code next} where they did not change. */
  public static float[] restored(float[] next, float[] before) {
    for (int i = 0; i < next.length; i++) {
      if (Float.isInfinite(before[i]) && next[i] == Math.copySign(Float.MAX_VALUE, before[i])) {
        next[i] = before[i];
      }
    }
    return next;
  }
}
