// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.lowrank;

import anabranch.protocol.codec.SegmentTransform;
import anabranch.protocol.codec.SplitMix64;
import java.math.BigInteger;

/**
 * The sum of one tensor's part on the grid. Sites shuffle and rotate its values, which makes them
 * nearly normal, and round them to a few multiples of a common step.
 *
 * @param header the sums of the votes, or of the sites' own sizes in a round without a scale
 * @param values the sums of the multiples
 * @param scale that the sites have used, or {@link #NO_SCALE}
 */
record RotatedGrid(long[] header, long[] values, int scale) {
  /** Each site has rounded with a step of its own, and the job uses their mean. */
  static final int NO_SCALE = Short.MIN_VALUE;

  static final int HEADER_VALUES = 64;
  static final int FINE_LEVELS = 31;

  private static final int FINE_UP_TO = 1024;
  private static final double COARSE_STEP = 1.5;
  private static final double FINE_STEP = 0.125;

  /** The rest of such a header has the weight of the size. */
  private static final int SIZE_DIGITS = 55;

  /** A tenth of the largest weight of a size. */
  private static final int NEARLY_EMPTY = 1000;

  private static final int MIN_SIZE_EXPONENT = -56;
  private static final int MAX_SIZE_EXPONENT = 16;

  /** The largest multiple that a site sends. Small tensors vary more, and cost little. */
  static int levels(int length) {
    return length <= FINE_UP_TO ? FINE_LEVELS : 1;
  }

  static int words(int length, Lanes lanes) {
    return Lanes.words(HEADER_VALUES, lanes.coarse()) + Lanes.words(length, digits(length, lanes));
  }

  private static int digits(int length, Lanes lanes) {
    return levels(length) == 1 ? lanes.coarse() : lanes.fine();
  }

  static RotatedGrid read(long[] sums, int from, int length, Lanes lanes, int sites, int scale) {
    int next = from + Lanes.words(HEADER_VALUES, lanes.coarse());
    return new RotatedGrid(
        Lanes.unpack(sums, from, HEADER_VALUES, lanes.coarse(), sites),
        Lanes.unpack(sums, next, length, digits(length, lanes), (long) sites * levels(length)),
        scale);
  }

  /** The root mean square that the step is made for; 0 if no site has sent anything. */
  private double size() {
    if (scale != NO_SCALE) {
      return Directions.rangeOf(scale);
    }
    double sizes = number(0, SIZE_DIGITS);
    double weights = number(SIZE_DIGITS, HEADER_VALUES);
    return sizes <= 0 || weights <= 0
        ? 0
        : Math.min(Math.scalb(sizes / weights, MIN_SIZE_EXPONENT), 1 << MAX_SIZE_EXPONENT);
  }

  /** Of digits in base 3, the lowest first. */
  private double number(int from, int to) {
    double number = 0;
    for (int digit = to - 1; digit >= from; digit--) {
      number = 3 * number + header[digit];
    }
    return number;
  }

  /** Writes the sum of the sites' values, times a factor. */
  void expand(long seed, double factor, int maxExponent, double[] into, int from) {
    int length = values.length;
    double size = Math.min(size(), Math.scalb(1.0, maxExponent));
    double step = size * (levels(length) == 1 ? COARSE_STEP : FINE_STEP) * factor;
    double[] rotated = new double[length];
    for (int i = 0; i < length; i++) {
      rotated[i] = values[i] * step;
    }
    SegmentTransform.rotation(SplitMix64.longAt(seed, 0), length).inverse(rotated, rotated);
    int stride = stride(length);
    int at = (int) Long.remainderUnsigned(SplitMix64.longAt(seed, 1), length);
    for (int i = 0; i < length; i++) {
      // Adding 0 turns the −0 of a flipped sign into 0.
      into[from + at] = rotated[i] + 0.0;
      at += at < length - stride ? stride : stride - length;
    }
  }

  /** Near the golden ratio, which spreads every run of the rotation over the whole tensor. */
  private static int stride(int length) {
    int stride = (int) (length * 618L / 1000);
    while (BigInteger.valueOf(stride).gcd(BigInteger.valueOf(length)).intValue() != 1) {
      stride++;
    }
    return stride;
  }

  /** Whether the sites have left room for a much heavier one, and so rounded nearly all to 0. */
  boolean isNearlyEmpty() {
    double weights = number(SIZE_DIGITS, HEADER_VALUES);
    return scale == NO_SCALE && weights > 0 && weights < NEARLY_EMPTY;
  }

  /** By how many scales the largest site's size lies above the present one; 0 without a vote. */
  int votedStep() {
    for (int vote = HEADER_VALUES - 1; scale != NO_SCALE && vote >= 0; vote--) {
      if (header[vote] > 0) {
        return vote - HEADER_VALUES / 2;
      }
    }
    return 0;
  }

  int nextScale(int maxExponent) {
    if (scale == NO_SCALE && size() == 0) {
      return NO_SCALE;
    }
    // From the second round on, a site's values include its residual.
    int next = scale == NO_SCALE ? scaleAbove(size()) + 1 : scale + votedStep();
    return Math.max(Directions.MIN_SCALE, Math.min(next, 4 * maxExponent));
  }

  private static int scaleAbove(double size) {
    int scale = 4 * Math.getExponent(size);
    while (Directions.rangeOf(scale) < size) {
      scale++;
    }
    return scale;
  }
}
