// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import anabranch.protocol.codec.MalformedUpdateException.Reason;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;

/** A list of mostly small integers as three bitmaps and the magnitudes above 1. */
final class PackedIntegers {

  private static final int ESCAPE = 255;

  private PackedIntegers() {}

  /** Returns the sections that hold the concatenation of the runs. */
  static List<byte[]> write(List<double[]> runs) {
    BitSet nonzero = new BitSet();
    BitSet negative = new BitSet();
    BitSet large = new BitSet();
    ByteArrayOutputStream magnitudes = new ByteArrayOutputStream();
    ByteArrayOutputStream escaped = new ByteArrayOutputStream();
    int count = 0;
    int listed = 0;
    for (double[] run : runs) {
      for (int i = 0; i < run.length; i++) {
        if (run[i] == 0) {
          continue;
        }
        int magnitude = Math.abs((int) run[i]);
        nonzero.set(count + i);
        negative.set(listed, run[i] < 0);
        if (magnitude > 1) {
          large.set(listed);
          magnitudes.write(Math.min(magnitude, ESCAPE));
        }
        for (int shift = 0; magnitude >= ESCAPE && shift < Integer.SIZE; shift += Byte.SIZE) {
          escaped.write(magnitude >> shift);
        }
        listed++;
      }
      count += run.length;
    }
    magnitudes.writeBytes(escaped.toByteArray());
    return List.of(
        bytes(nonzero, count),
        bytes(negative, listed),
        bytes(large, listed),
        magnitudes.toByteArray());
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

  private static byte[] bytes(BitSet bits, int count) {
    return Arrays.copyOf(bits.toByteArray(), (int) Payload.bytesFor(count));
  }

  private static BitSet bitmap(ByteBuffer content, int count) {
    byte[] bytes = new byte[(int) Payload.bytesFor(count)];
    content.get(bytes);
    return BitSet.valueOf(bytes).get(0, count);
  }
}
