// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import anabranch.protocol.codec.MalformedUpdateException.Reason;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.List;

/** A list of mostly small integers as three bitmaps and the magnitudes above 1. */
final class PackedIntegers {

  private static final int ESCAPE = 255;

  private PackedIntegers() {}

  /** Returns the sections that hold the concatenation of the runs. */
  static List<byte[]> write(List<double[]> runs) {
    int count = runs.stream().mapToInt(run -> run.length).sum();
    byte[] nonzero = new byte[(int) Payload.bytesFor(count)];
    int[] listed = new int[count + 1];
    int length = 0;
    int first = 0;
    for (double[] run : runs) {
      length = list(run, first, nonzero, listed, length);
      first += run.length;
    }
    byte[] negative = new byte[(int) Payload.bytesFor(length)];
    byte[] large = new byte[negative.length];
    byte[] magnitudes = new byte[length + 1];
    ByteArrayOutputStream escaped = new ByteArrayOutputStream();
    int taken = 0;
    for (int i = 0; i < length; i++) {
      int magnitude = Math.abs(listed[i]);
      int isLarge = 1 - magnitude >>> 31;
      negative[i >> 3] |= (byte) (listed[i] >>> 31 << (i & 7));
      large[i >> 3] |= (byte) (isLarge << (i & 7));
      magnitudes[taken] = (byte) Math.min(magnitude, ESCAPE);
      taken += isLarge;
      for (int shift = 0; magnitude >= ESCAPE && shift < Integer.SIZE; shift += Byte.SIZE) {
        escaped.write(magnitude >> shift);
      }
    }
    ByteBuffer rest = ByteBuffer.allocate(taken + escaped.size());
    return List.of(
        nonzero,
        negative,
        large,
        rest.put(magnitudes, 0, taken).put(escaped.toByteArray()).array());
  }

  /**
   * Appends a run's nonzero integers, and returns their new number. It has no branch, because the
   * processor could not predict one on rounded noise.
   */
  private static int list(double[] run, int first, byte[] nonzero, int[] listed, int length) {
    int end = length;
    for (int i = 0; i < run.length; i++) {
      int integer = (int) run[i];
      int isListed = (integer | -integer) >>> 31;
      nonzero[first + i >> 3] |= (byte) (isListed << (first + i & 7));
      listed[end] = integer;
      end += isListed;
    }
    return end;
  }

  /**
   * Fills runs of zeros.
   *
   * @throws BufferUnderflowException if the content ends too early
   */
  static void read(ByteBuffer content, List<double[]> runs, int limit)
      throws MalformedUpdateException {
    BitSet nonzero = bitmap(content, runs.stream().mapToInt(run -> run.length).sum());
    BitSet negative = bitmap(content, nonzero.cardinality());
    BitSet large = bitmap(content, nonzero.cardinality());
    byte[] magnitudes = new byte[large.cardinality()];
    content.get(magnitudes);
    int first = 0;
    int listed = 0;
    int taken = 0;
    long largest = 0;
    int at = nonzero.nextSetBit(0);
    for (double[] run : runs) {
      while (at >= 0 && at < first + run.length) {
        long magnitude = large.get(listed) ? magnitudes[taken++] & 0xff : 1;
        if (magnitude == ESCAPE) {
          magnitude = Integer.toUnsignedLong(content.getInt());
        }
        largest = Math.max(largest, magnitude);
        run[at - first] = negative.get(listed++) ? -magnitude : magnitude;
        at = nonzero.nextSetBit(at + 1);
      }
      first += run.length;
    }
    requireWithin(largest, limit);
  }

  static void requireWithin(long magnitude, int limit) throws MalformedUpdateException {
    if (magnitude > limit) {
      throw new MalformedUpdateException(Reason.PARAMETER, "a packed integer exceeds " + limit);
    }
  }

  private static BitSet bitmap(ByteBuffer content, int count) {
    byte[] bytes = new byte[(int) Payload.bytesFor(count)];
    content.get(bytes);
    return BitSet.valueOf(bytes).get(0, count);
  }
}
