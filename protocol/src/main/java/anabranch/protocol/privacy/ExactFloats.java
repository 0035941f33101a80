// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import java.math.BigInteger;

/** Exact arithmetic on float32 values, all of which are integer multiples of 2^−149. */
final class ExactFloats {

  /** The exponent of the smallest positive float32. */
  static final int UNIT_EXPONENT = -149;

  private static final int MANTISSA_BITS = 23;

  private ExactFloats() {}

  /** Returns a finite value in units of 2^−149. */
  static BigInteger units(float value) {
    int exponent = Math.max(Math.getExponent(value) - MANTISSA_BITS, UNIT_EXPONENT);
    return BigInteger.valueOf((long) Math.scalb((double) value, -exponent))
        .shiftLeft(exponent - UNIT_EXPONENT);
  }

  /** Converts units of 2^−149 to units of 2^exponent, rounding toward zero. */
  static BigInteger truncate(BigInteger units, int exponent) {
    BigInteger magnitude = units.abs().shiftRight(exponent - UNIT_EXPONENT);
    return units.signum() < 0 ? magnitude.negate() : magnitude;
  }
}
