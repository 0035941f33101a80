// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.model.Segment;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HexFormat;

/**
 * Learning with errors under a secret key, after Aono et al. (IEEE TIFS 13(5), 2018): b = 2^14·t +
 * e − a·S modulo 2^40, for each run of 8,192 numbers t with an a of 1,920. S has entries −1, 0 and
 * 1. An update is the seed of its a, then all b; a sum is all Σa, then all Σb. Each number takes
 * five bytes.
 */
final class Lwe implements AdditiveCipher {

  private static final int ROWS = 1920;
  private static final int COLUMNS = 8192;
  private static final int BITS = 40;
  private static final int SCALE_BITS = 14;

  /** An error is the difference of two counts of ones among so many bits: σ = 3.24. */
  private static final int ERROR_BITS = 21;

  /** Eight deviations of their errors' sum stay below half the scale. */
  private static final long MOST_ADDITIONS = 90_000;

  @Override
  public int longestSegment() {
    return Segment.MAX_LENGTH;
  }

  @Override
  public long mostAdditions() {
    return MOST_ADDITIONS;
  }

  @Override
  public int sumBytes(int count) {
    return Hidden.packedBytes(lengthOfA(count) + count, BITS);
  }

  @Override
  public boolean isUpdate(Bytes update, int count) {
    return update.length() == KeyStream.KEY_BYTES + Hidden.packedBytes(count, BITS);
  }

  @Override
  public Bytes add(Bytes sum, Bytes update, int count) {
    long[] a =
        expand(new Bytes(update.array(), update.offset(), KeyStream.KEY_BYTES).toArray(), count);
    long[] b =
        Hidden.unpack(
            new Bytes(
                update.array(),
                update.offset() + KeyStream.KEY_BYTES,
                update.length() - KeyStream.KEY_BYTES),
            count,
            BITS);
    long[] next =
        sum == null ? new long[a.length + count] : Hidden.unpack(sum, a.length + count, BITS);
    Arrays.setAll(next, i -> next[i] + (i < a.length ? a[i] : b[i - a.length]));
    return Hidden.pack(next, BITS);
  }

  private static int lengthOfA(int count) {
    return (count + COLUMNS - 1) / COLUMNS * ROWS;
  }

  /** Bits above the fortieth change nothing that is kept. */
  private static long[] expand(byte[] seed, int count) {
    KeyStream stream = new KeyStream(seed);
    long[] a = new long[lengthOfA(count)];
    Arrays.setAll(a, i -> stream.nextLong());
    return a;
  }

  /** S, from 32 bytes. */
  static final class Key implements Secret {

    /** Rows that share a byte, as digits to the base 3, the first the highest. */
    private static final int GROUP = 5;

    private final String id;
    private final byte[] digits = new byte[ROWS / GROUP * COLUMNS];

    Key(byte[] key) {
      id = HexFormat.of().formatHex(KeyStream.derive(key, "id"));
      KeyStream stream = new KeyStream(KeyStream.derive(key, "secret"));
      int drawn = 0;
      while (drawn < ROWS * COLUMNS) {
        int word = stream.nextInt();
        for (int bit = 0; bit < Integer.SIZE && drawn < ROWS * COLUMNS; bit += 2) {
          int digit = word >>> bit & 3;
          if (digit < 3) {
            int at = drawn++ / GROUP;
            digits[at] = (byte) (3 * digits[at] + digit);
          }
        }
      }
    }

    @Override
    public String publicKey() {
      return id;
    }

    @Override
    public Bytes encrypt(long[] numbers) {
      return encrypt(numbers, KeyStream.freshKey(), new KeyStream(KeyStream.freshKey()));
    }

    Bytes encrypt(long[] numbers, byte[] seed, KeyStream errors) {
      long[] b = times(expand(seed, numbers.length), numbers.length);
      long low = (1L << ERROR_BITS) - 1;
      for (int i = 0; i < b.length; i++) {
        long coins = errors.nextLong();
        b[i] =
            (numbers[i] << SCALE_BITS)
                + Long.bitCount(coins & low)
                - Long.bitCount(coins >>> ERROR_BITS & low)
                - b[i];
      }
      Bytes packed = Hidden.pack(b, BITS);
      return Bytes.of(
          ByteBuffer.allocate(seed.length + packed.length()).put(seed).put(packed.array()).array());
    }

    @Override
    public long[] decrypt(Bytes sum, int count) {
      int behindA = lengthOfA(count);
      long[] both = Hidden.unpack(sum, behindA + count, BITS);
      long[] numbers = times(both, count);
      int above = Long.SIZE - BITS;
      Arrays.setAll(
          numbers,
          i ->
              (numbers[i] + both[behindA + i] + (1L << SCALE_BITS - 1))
                  << above
                  >> above + SCALE_BITS);
      return numbers;
    }

    /** a·S of each run; a group of rows costs one look-up in the table of its 243 sums. */
    private long[] times(long[] a, int count) {
      long[] product = new long[count];
      long[] table = new long[1 << Byte.SIZE];
      for (int from = 0; from < count; from += COLUMNS) {
        int columns = Math.min(COLUMNS, count - from);
        for (int group = 0; group < ROWS / GROUP; group++) {
          tabulate(a, from / COLUMNS * ROWS + group * GROUP, table);
          for (int column = 0; column < columns; column++) {
            product[from + column] += table[Byte.toUnsignedInt(digits[group * COLUMNS + column])];
          }
        }
      }
      return product;
    }

    private static void tabulate(long[] a, int first, long[] table) {
      table[0] = 0;
      int size = 1;
      for (int row = first; row < first + GROUP; row++) {
        size *= 3;
        // Downwards, so that an entry is read before it is overwritten.
        for (int entry = size - 1; entry >= 0; entry--) {
          table[entry] = table[entry / 3] + (entry % 3 - 1) * a[row];
        }
      }
    }
  }
}
