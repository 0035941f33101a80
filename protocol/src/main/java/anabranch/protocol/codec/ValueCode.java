// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import anabranch.protocol.Bytes;

/**
 * How a segment update writes its values, which are finite floats. All are little-endian.
 *
 * <p>A code is a record: what travels of it are its components, and its bytes are written and read
 * in its own file. It travels as the branch of its name of the schemas' {@code valueCode}.
 */
public sealed interface ValueCode permits F32, F16, BF16, Affine, Hidden {

  /** Exact number of bytes of {@code count} values. */
  long size(int count);

  /** The bytes of {@code count} finite values from {@code from} on. */
  byte[] encode(float[] values, int from, int count);

  /**
   * Refuses bytes that are not {@code count} values of at most 2^{@code maxExponent} in magnitude.
   * It looks at the bytes alone: nothing is decoded, nothing allocated.
   *
   * @param maxExponent -126 to 128, which is every finite float
   */
  void check(Bytes bytes, int count, int maxExponent) throws MalformedUpdateException;

  /**
   * Writes {@code count} values to the front of {@code values}.
   *
   * @param bytes that {@link #check} lets pass with some bound
   */
  void decode(Bytes bytes, int count, float[] values);
}
