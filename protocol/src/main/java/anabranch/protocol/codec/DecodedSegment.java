// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import anabranch.protocol.model.Segment;

/**
 * What a segment update says, as arrays. The owner makes one and decodes into it again and again:
 * it has room for any segment (1 MiB), and the wire cannot make it grow. Not for use by two
 * threads.
 */
public final class DecodedSegment {

  private final int[] indices = new int[Segment.MAX_LENGTH];
  private final float[] values = new float[Segment.MAX_LENGTH];
  private int count;
  private boolean dense;
  private int bitDifferences;

  /** Number of values, 0 to the segment's length. Beyond it the arrays hold leftovers. */
  public int count() {
    return count;
  }

  /** Whether value i belongs to element i; {@link #indices()} means nothing then. */
  public boolean dense() {
    return dense;
  }

  /** Element of each value, strictly rising; not a copy. */
  public int[] indices() {
    return indices;
  }

  /** The values, all finite; not a copy. */
  public float[] values() {
    return values;
  }

  /**
   * Changes a vector as this says: the one operation with which the job and all clients go from a
   * version to the next, in float32.
   *
   * @param reference DELTA to add the values, WEIGHTS to put them in place of what stands there
   * @param vector changed; what no value is for stays
   * @param offset of the segment's first element in it
   */
  public void applyTo(Reference reference, float[] vector, int offset) {
    for (int i = 0; i < bitDifferences; i++) {
      vector[offset + i] =
          Float.intBitsToFloat(Float.floatToRawIntBits(vector[offset + i]) + indices[i]);
    }
    boolean add = reference == Reference.DELTA;
    for (int i = 0; i < count; i++) {
      int at = offset + (dense ? i : indices[i]);
      vector[at] = add ? vector[at] + values[i] : values[i];
    }
  }

  /**
   * Σx² over the values. Eight sums, so that none waits for the one before, and always the same
   * eight, so that every machine gets the same bits.
   */
  double squaredNorm() {
    double s0 = 0;
    double s1 = 0;
    double s2 = 0;
    double s3 = 0;
    double s4 = 0;
    double s5 = 0;
    double s6 = 0;
    double s7 = 0;
    int i = 0;
    for (; i <= count - 8; i += 8) {
      s0 += square(values[i]);
      s1 += square(values[i + 1]);
      s2 += square(values[i + 2]);
      s3 += square(values[i + 3]);
      s4 += square(values[i + 4]);
      s5 += square(values[i + 5]);
      s6 += square(values[i + 6]);
      s7 += square(values[i + 7]);
    }
    for (; i < count; i++) {
      s0 += square(values[i]);
    }
    return s0 + s1 + (s2 + s3) + (s4 + s5 + (s6 + s7));
  }

  private static double square(double value) {
    return value * value;
  }

  void hold(int count, boolean dense) {
    this.count = count;
    this.dense = dense;
    bitDifferences = 0;
  }

  /** A lossless delta has no values of its own. {@link #indices} holds what it adds to the bits. */
  void holdBitDifferences(int length) {
    hold(0, false);
    bitDifferences = length;
  }
}
