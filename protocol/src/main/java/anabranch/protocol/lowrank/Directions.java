// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.lowrank;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.codec.DeflateStream;
import anabranch.protocol.codec.Dense;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.SplitMix64;
import anabranch.protocol.lowrank.SharedLowRank.Grid;
import anabranch.protocol.message.ModelDelta;
import anabranch.protocol.model.Segment;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.List;

/**
 * A segment's directions and the ranges of its grids. The job stores the bytes that it publishes.
 */
@Internal
public final class Directions {
  /** A client votes for the first of these changes of a scale with which it would have fitted. */
  static final int[] STEPS = {-48, -32, -20, -12, -8, -6, -4, -2, 0, 2, 4, 8, 16, 28, 48};

  private static final int FAR_BEYOND = 8;
  private static final int MARGIN = 1;

  /** Directions that follow the updates catch more of them than random ones did. */
  private static final int AFTER_RANDOM = 8;

  private static final int FIRST_SCALE = -8;
  private static final int MIN_SCALE = -400;
  private static final int HEADER_BYTES = 2;
  private static final int LASTING_ROUNDS = 3;

  /** Of a direction's integers. Rounding them turns it by about 11 degrees. */
  private static final double SPREAD = 1.5;

  private final byte tag;
  private final List<Grid> grids;
  private final int[] scales;

  /** By grid. A vector of zeros stands for random signs. */
  private final long[][][] vectors;

  private int saturated;

  /**
   * @param stored null, or that of another rank or layout, gives the directions of a first round
   */
  Directions(int rank, int layout, List<Grid> grids, Bytes stored) {
    tag = (byte) (layout == SharedLowRank.FIRST_LAYOUT ? rank : rank | 0x80);
    this.grids = grids;
    scales = new int[grids.size()];
    vectors = new long[grids.size()][][];
    Arrays.fill(scales, FIRST_SCALE);
    Arrays.setAll(vectors, grid -> new long[grids.get(grid).rank()][grids.get(grid).side()]);
    ByteBuffer content = stored == null ? null : littleEndian(stored.toArray());
    if (content != null && content.get() == tag) {
      saturated = content.get();
      for (int grid = 0; grid < scales.length; grid++) {
        scales[grid] = content.getShort();
      }
      for (long[][] ofGrid : vectors) {
        for (long[] vector : ofGrid) {
          for (int i = 0; i < vector.length; i++) {
            vector[i] = content.get();
          }
        }
      }
    }
  }

  private static ByteBuffer littleEndian(byte[] bytes) {
    return ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
  }

  /** Whether some client's values have been far beyond a range in several rounds in a row. */
  public static boolean isSaturated(Bytes stored) {
    return stored.array()[stored.offset() + 1] >= LASTING_ROUNDS;
  }

  /** The record for the deltas topic. No chain of deltas includes a negative version. */
  public static ModelDelta record(Segment segment, long version, Bytes stored) {
    ByteArrayOutputStream packed = new ByteArrayOutputStream();
    DeflateStream.deflate(List.of(stored.toArray()), packed);
    return new ModelDelta(
        segment.block(),
        -version,
        -version,
        new SegmentUpdate(
            segment.index(),
            Reference.DELTA,
            0,
            new Dense(),
            Bytes.EMPTY,
            new Hidden(),
            Bytes.of(packed.toByteArray())));
  }

  /** Four scales to a power of two. */
  double range(int grid) {
    return Math.scalb(4.0 + Math.floorMod(scales[grid], 4), Math.floorDiv(scales[grid], 4) - 2);
  }

  /**
   * The orthonormal vectors onto which clients have projected.
   *
   * @param seed the segment's in this round
   */
  double[][] basis(int grid, long seed) {
    long own = SplitMix64.longAt(seed, grid);
    long[][] filled = vectors[grid].clone();
    for (int row = 0; row < filled.length; row++) {
      if (isZero(filled[row])) {
        long first = (long) row * filled[row].length;
        filled[row] = new long[filled[row].length];
        Arrays.setAll(filled[row], i -> SplitMix64.longAt(own, first + i) < 0 ? -1 : 1);
      }
    }
    return GramSchmidt.orthonormal(filled);
  }

  private static boolean isZero(long[] vector) {
    return Arrays.stream(vector).allMatch(value -> value == 0);
  }

  /** The bytes that follow from these sums of words: one step of subspace iteration. */
  Bytes next(long[] sums, int maxExponent) {
    int size = grids.stream().mapToInt(grid -> Short.BYTES + grid.rank() * grid.side()).sum();
    ByteBuffer content = littleEndian(new byte[HEADER_BYTES + size]);
    content.position(HEADER_BYTES + Short.BYTES * grids.size());
    boolean isBeyond = false;
    int at = 0;
    for (int index = 0; index < grids.size(); index++) {
      Grid grid = grids.get(index);
      putRounded(content, sums, at, grid);
      at += grid.words();
      int voted = STEPS.length - 1;
      while (voted >= 0 && sums[at - STEPS.length + voted] <= 0) {
        voted--;
      }
      int scale = scales[index];
      if (voted >= 0) {
        boolean wasRandom =
            grid.rank() > 0 && Arrays.stream(vectors[index]).allMatch(Directions::isZero);
        scale += STEPS[voted] + MARGIN + (wasRandom ? AFTER_RANDOM : 0);
        isBeyond |= STEPS[voted] >= FAR_BEYOND;
      }
      // A projection can exceed the elements by the root of the number that it adds up.
      int root = Integer.SIZE - Integer.numberOfLeadingZeros(grid.added() - 1);
      content.putShort(
          HEADER_BYTES + Short.BYTES * index,
          (short) Math.max(MIN_SCALE, Math.min(scale, 4 * maxExponent + 2 * root)));
    }
    content.put(0, tag);
    content.put(1, (byte) (isBeyond ? Math.min(saturated + 1, Byte.MAX_VALUE) : 0));
    return Bytes.of(content.array());
  }

  private static void putRounded(ByteBuffer content, long[] sums, int from, Grid grid) {
    long[][] rows = new long[grid.rank()][];
    Arrays.setAll(
        rows,
        row -> Arrays.copyOfRange(sums, from + row * grid.side(), from + (row + 1) * grid.side()));
    for (double[] unit : GramSchmidt.orthonormal(rows)) {
      double largest = Arrays.stream(unit).map(Math::abs).reduce(0x1p-20, Math::max);
      double factor = Math.min(SPREAD * Math.sqrt(unit.length), Byte.MAX_VALUE / largest);
      for (double value : unit) {
        content.put((byte) Math.rint(value * factor));
      }
    }
  }
}
