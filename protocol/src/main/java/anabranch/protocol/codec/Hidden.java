// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;

/**
 * Values that the job cannot read: masked whole numbers or ciphertext, as the plan's protection
 * says. Whoever expects floats refuses them.
 */
public record Hidden() implements ValueCode {

  @Override
  public void check(Bytes bytes, int count, int maxExponent) throws MalformedUpdateException {
    throw new MalformedUpdateException(
        MalformedUpdateException.Reason.WRONG_PROTECTION,
        "masked or encrypted values where plain ones are expected");
  }

  @Override
  public long size(int count) {
    throw noFloats();
  }

  @Override
  public byte[] encode(float[] values, int from, int count) {
    throw noFloats();
  }

  @Override
  public void decode(Bytes bytes, int count, float[] values) {
    throw noFloats();
  }

  private static UnsupportedOperationException noFloats() {
    return new UnsupportedOperationException(
        "masked or encrypted values cannot be decoded as floats");
  }

  /** The low bits, 1 to 56, of each number; they fill a byte from its lowest. */
  public static Bytes pack(long[] numbers, int bits) {
    byte[] bytes = new byte[packedBytes(numbers.length, bits)];
    long low = (1L << bits) - 1;
    long pending = 0;
    int filled = 0;
    int at = 0;
    for (long number : numbers) {
      pending |= (number & low) << filled;
      filled += bits;
      // Reading back a word that overlaps the last one written would stall the processor.
      Payload.putWord(bytes, at, pending);
      at += filled / Byte.SIZE;
      pending >>>= filled & -Byte.SIZE;
      filled %= Byte.SIZE;
    }
    return Bytes.of(bytes);
  }

  /** The first numbers of what was {@linkplain #pack packed}. */
  public static long[] unpack(Bytes bytes, int count, int bits) {
    long[] numbers = new long[count];
    for (int i = 0; i < count; i++) {
      numbers[i] = numberAt(bytes, i, bits);
    }
    return numbers;
  }

  /** One number of what was packed. Bits beyond the end count as 0. */
  @Internal
  public static long numberAt(Bytes bytes, int index, int bits) {
    long bit = (long) index * bits;
    int from = bytes.offset() + (int) (bit >>> 3);
    long word = Payload.word(bytes.array(), from, bytes.offset() + bytes.length());
    return word >>> (bit & 7) & (1L << bits) - 1;
  }

  /**
   * Adds the first packed numbers to a sum, or subtracts them if the sign is −1.
   *
   * @param positions of the numbers in the sum; null for its first ones
   */
  @Internal
  public static void addTo(
      long[] sum, int[] positions, Bytes bytes, int count, int bits, int sign) {
    byte[] array = bytes.array();
    int offset = bytes.offset();
    long low = (1L << bits) - 1;
    // For these numbers, a whole long lies within the bytes.
    int inside =
        positions == null ? Math.min(count, (bytes.length() - Long.BYTES) * Byte.SIZE / bits) : 0;
    int i = 0;
    for (int bit = 0; i < inside; i++, bit += bits) {
      sum[i] += sign * (Payload.word(array, offset + (bit >>> 3)) >>> (bit & 7) & low);
    }
    for (; i < count; i++) {
      sum[positions == null ? i : positions[i]] += sign * numberAt(bytes, i, bits);
    }
  }

  /** Bytes of so many packed numbers. */
  public static int packedBytes(int count, int bits) {
    return Math.toIntExact(Payload.bytesFor((long) count * bits));
  }
}
