// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.MalformedUpdateException.Reason;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;

/**
 * Decodes segment updates from senders nobody vouches for. A pure function: the result depends on
 * the bytes, the segment's length and the bound alone, to the last bit and on any machine. Only
 * packed values need memory, in proportion to the segment's length.
 */
public final class SegmentDecoder {

  /** The exponent E that refuses nothing but NaN and the infinities. */
  public static final int EVERY_FINITE = Float.MAX_EXPONENT + 1;

  private SegmentDecoder() {}

  /**
   * Decodes {@code update} completely or refuses it; after a refusal {@code into} is empty.
   *
   * @param length elements of the segment, from the manifest
   * @param maxExponent E: a value beyond ±2^E is refused; -126 to {@link #EVERY_FINITE}
   * @param into overwritten
   * @throws MalformedUpdateException if no encoder of this package writes such an update
   */
  public static void decode(SegmentUpdate update, int length, int maxExponent, DecodedSegment into)
      throws MalformedUpdateException {
    check(update, length, maxExponent, into);
    if (PackedValues.isPacked(update)) {
      // Checking has already unpacked them.
      into.hold(update.count(), update.indexCode() instanceof Dense);
    } else {
      decodeValues(update, into);
    }
  }

  /** Decodes a version or a change that the job has published. Its buffers may be infinite. */
  public static void decodePublished(SegmentUpdate update, Segment segment, DecodedSegment into)
      throws MalformedUpdateException {
    if (PackedValues.isPacked(update)) {
      decodePacked(update, segment, into);
      return;
    }
    SegmentUpdate finite = update;
    boolean buffer =
        segment.role() == Role.BUFFER
            && update.reference() == Reference.WEIGHTS
            && update.valueCode() instanceof F32
            && update.values().length() == (long) Float.BYTES * update.count();
    if (buffer) {
      float[] values = new float[update.count()];
      update.values().floats().get(values);
      finite = update.withValues(Bytes.ofFloats(InfiniteBuffers.saturated(values)));
    }
    check(finite, segment.length(), EVERY_FINITE, into);
    decodeValues(update, into);
  }

  private static void decodePacked(SegmentUpdate update, Segment segment, DecodedSegment into)
      throws MalformedUpdateException {
    if (PackedValues.holdsDifferences(update)
        && update.reference() == Reference.WEIGHTS
        && update.count() == segment.length()) {
      into.hold(0, false);
      PackedValues.unpackDifferences(update, into.indices());
      into.holdBitDifferences(update.count());
    } else {
      decode(update, segment.length(), EVERY_FINITE, into);
    }
  }

  /**
   * Refuses exactly what {@link #decode} refuses, for less than it takes to decode the values.
   * Arguments as there.
   *
   * @param scratch left empty
   */
  public static void check(
      SegmentUpdate update, int length, int maxExponent, DecodedSegment scratch)
      throws MalformedUpdateException {
    scratch.hold(0, false);
    requireCount(update, length, maxExponent);
    if (PackedValues.isPacked(update)) {
      PackedValues.unpack(update, scratch.values());
      Magnitudes.require(scratch.values(), update.count(), maxExponent);
    } else {
      update.valueCode().check(update.values(), update.count(), maxExponent);
    }
    decodeIndices(update, length, scratch);
  }

  /**
   * Refuses what {@link #decode} refuses, and returns Σx² over the values otherwise, the same bits
   * as of the decoded ones. Arguments as there.
   */
  public static double squaredNorm(
      SegmentUpdate update, int length, int maxExponent, DecodedSegment scratch)
      throws MalformedUpdateException {
    scratch.hold(0, false);
    requireCount(update, length, maxExponent);
    if (update.valueCode() instanceof F32 code
        && update.values().length() == code.size(update.count())) {
      decodeValues(update, scratch);
      double squares = scratch.squaredNorm();
      scratch.hold(0, false);
      double bound = Magnitudes.bound(maxExponent);
      // No sum of squares is less than one of them, whatever is rounded: most updates need no
      // other check.
      if (squares <= bound * bound) {
        decodeIndices(update, length, scratch);
        return squares;
      }
    }
    decode(update, length, maxExponent, scratch);
    return scratch.squaredNorm();
  }

  private static void requireCount(SegmentUpdate update, int length, int maxExponent)
      throws MalformedUpdateException {
    if (length < 1 || length > Segment.MAX_LENGTH) {
      throw new IllegalArgumentException("a segment has 1 to 131072 elements, not " + length);
    }
    if (maxExponent < Float.MIN_EXPONENT || maxExponent > EVERY_FINITE) {
      throw new IllegalArgumentException(
          "2^" + maxExponent + " is outside the range of normal floats");
    }
    int count = update.count();
    if (count < 0 || count > length) {
      throw new MalformedUpdateException(
          Reason.COUNT, count + " values for a segment of " + length);
    }
    // One form for one content. A seeded subset may be everything by chance or by p = 1.
    if (update.indexCode().listsElements() && count == length) {
      throw new MalformedUpdateException(
          Reason.COUNT, "all " + length + " elements are present: the index code must be dense");
    }
  }

  /**
   * Decodes without asking again how large the values are.
   *
   * @param update that {@link #check} let pass
   */
  public static void decodeChecked(SegmentUpdate update, int length, DecodedSegment into)
      throws MalformedUpdateException {
    decodeIndices(update, length, into);
    decodeValues(update, into);
  }

  private static void decodeIndices(SegmentUpdate update, int length, DecodedSegment into)
      throws MalformedUpdateException {
    if (update.group() == 1) {
      update.indexCode().decode(update.index(), update.count(), length, into.indices());
    } else {
      new Groups(update.group(), length).decode(update, into.indices());
    }
  }

  private static void decodeValues(SegmentUpdate update, DecodedSegment into)
      throws MalformedUpdateException {
    if (PackedValues.isPacked(update)) {
      PackedValues.unpack(update, into.values());
    } else {
      update.valueCode().decode(update.values(), update.count(), into.values());
    }
    into.hold(update.count(), update.indexCode() instanceof Dense);
  }
}
