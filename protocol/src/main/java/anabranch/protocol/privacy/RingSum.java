// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import java.util.Arrays;
import java.util.Optional;

/**
 * The sum of a large parameter segment whose masks cancel between sites. No unmasking server
 * interpolates these masks, so the modulus is a power of two and adding needs no reduction. A
 * payload has one 54-bit word for each value, or {@linkplain ScaledWords scaled} 16-bit words.
 */
@Internal
public final class RingSum {

  private static final int WIDE_BITS = 54;

  // The wide words that follow a scaled payload's values. A wide payload ends after the first.
  private static final int CHECK = 0;
  private static final int SITES = 1;
  private static final int STEP = 2;
  private static final int PEAK = 3;
  private static final int CLAMPED = 4;
  private static final int TRAILER = 5;

  /**
   * What a round has shown of the sizes of a segment's changes.
   *
   * @param peak in wide units: the sum of the sites' largest magnitudes, or in a wide round the
   *     largest magnitude of the sum
   * @param clamped the number of values that sites have limited to their range
   */
  public record Extent(long peak, long clamped) {}

  /**
   * @param units the sum of the sites' integers for each coefficient
   */
  public record Opened(double[] units, Extent extent) {}

  private RingSum() {}

  /** Smaller segments keep their four words, and buffers have an encoding of their own. */
  public static boolean suits(Segment segment) {
    return segment.role() != Role.BUFFER && segment.length() > MaskedParameters.SMALL_SEGMENT;
  }

  /** The size of a payload with so many scaled values. */
  public static int scaledBytes(int count) {
    return Short.BYTES * count + Hidden.packedBytes(TRAILER, WIDE_BITS);
  }

  public static long[] newSum(int coefficients) {
    return new long[coefficients + TRAILER];
  }

  /**
   * Adds a site's payload; a sign of −1 takes it back.
   *
   * @param positions of its values; null for all coefficients
   */
  public static void add(long[] sum, Bytes payload, int[] positions, int sign) {
    int coefficients = sum.length - TRAILER;
    int count = positions == null ? coefficients : positions.length;
    boolean isScaled = payload.length() == scaledBytes(count);
    Hidden.addTo(sum, positions, payload, count, isScaled ? Short.SIZE : WIDE_BITS, sign);
    if (!isScaled) {
      sum[coefficients + CHECK] += sign * Hidden.numberAt(payload, count, WIDE_BITS);
      return;
    }
    int values = Short.BYTES * count;
    Bytes trailer =
        new Bytes(payload.array(), payload.offset() + values, payload.length() - values);
    for (int i = 0; i < TRAILER; i++) {
      sum[coefficients + i] += sign * Hidden.numberAt(trailer, i, WIDE_BITS);
    }
  }

  /** Returns the sum of the whole cohort, or empty if a mask was wrong. */
  public static Optional<Opened> open(long[] sum) {
    int coefficients = sum.length - TRAILER;
    long[] trailer =
        Arrays.stream(sum, coefficients, sum.length).map(word -> signed(word, WIDE_BITS)).toArray();
    if (trailer[CHECK] != 0) {
      return Optional.empty();
    }
    boolean isScaled = trailer[SITES] > 0;
    int bits = isScaled ? Short.SIZE : WIDE_BITS;
    long step = isScaled ? trailer[STEP] / trailer[SITES] : 1;
    double[] units = new double[coefficients];
    long largest = 0;
    for (int i = 0; i < coefficients; i++) {
      long number = signed(sum[i], bits);
      largest = Math.max(largest, Math.abs(number));
      units[i] = (double) number * step;
    }
    return Optional.of(
        new Opened(units, new Extent(isScaled ? trailer[PEAK] : largest, trailer[CLAMPED])));
  }

  private static long signed(long word, int bits) {
    return word << Long.SIZE - bits >> Long.SIZE - bits;
  }
}
