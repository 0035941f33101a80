// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

/** Barrett reduction. Dividing 64-bit numbers takes ten times as long on many processors. */
final class Modulus {

  private final long prime;
  private final long reciprocal;

  /**
   * @param prime from 3 to below 2^62
   */
  Modulus(long prime) {
    this.prime = prime;
    reciprocal = Long.divideUnsigned(-1L, prime);
  }

  /** Equals {@code Math.floorMod(number, prime)}. */
  long reduce(long number) {
    // The estimated quotient is off by at most one.
    long rest = number - Math.multiplyHigh(number, reciprocal) * prime;
    rest += prime & rest >> (Long.SIZE - 1);
    rest -= prime;
    return rest + (prime & rest >> (Long.SIZE - 1));
  }
}
