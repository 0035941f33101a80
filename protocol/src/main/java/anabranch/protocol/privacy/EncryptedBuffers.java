// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Bytes;
import anabranch.protocol.model.Encryption;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Optional;

/**
 * The wide encoding of one buffer segment of an encrypted model.
 *
 * <p>A site encrypts its weighted values and its weight, as integers of several digits. The job
 * replaces the previous version's sum by that of the round, and readers divide after decrypting.
 * Nothing accumulates over rounds, and the mean is correct whichever sites answer.
 *
 * <p>A stored segment starts with the encrypted bits of the initial values. They let a constant
 * keep its bits even if it is finer than the step or outside the range.
 */
public final class EncryptedBuffers {

  /** The digits of this many updates can be added without overflow. */
  public static final int MAX_UPDATES = 1 << 10;

  /** Values are within ±2^48 unless the operator chooses another range. */
  public static final int DEFAULT_MAX_EXPONENT = 48;

  /** Weights are at most 2^32. */
  public static final int WEIGHT_BITS = 32;

  private static final int DIGIT_BITS = 15;
  private static final int VALUE_DIGITS = 9;
  private static final int WEIGHT_DIGITS = 3;
  private static final int VALUE_BITS = VALUE_DIGITS * DIGIT_BITS - 1 - WEIGHT_BITS;

  /** An initial value is stored as the two halves of its 32 bits. */
  private static final int HALVES = 2;

  /** No segment stores more numbers than this for each element. */
  static final int MAX_NUMBERS_PER_ELEMENT = HALVES + VALUE_DIGITS + 1;

  private final ModelManifest manifest;
  private final Segment segment;
  private final AdditiveCipher cipher;
  private final int maxExponent;

  private EncryptedBuffers(ModelManifest manifest, Segment segment, int maxExponent) {
    this.manifest = manifest;
    this.segment = segment;
    this.cipher = Ciphers.of(manifest.encryption());
    this.maxExponent = maxExponent;
  }

  /** Returns the encoding of a segment, or empty if it is not stored as wide ciphertext. */
  public static Optional<EncryptedBuffers> of(ModelManifest manifest, Segment segment) {
    return Optional.ofNullable(manifest.encryption())
        .filter(encryption -> segment.role() == Role.BUFFER)
        .flatMap(Encryption::bufferMaxExponent)
        .map(maxExponent -> new EncryptedBuffers(manifest, segment, maxExponent));
  }

  private int initialCount() {
    return HALVES * segment.length();
  }

  private int updateCount() {
    return VALUE_DIGITS * segment.length() + WEIGHT_DIGITS;
  }

  int storedBytes() {
    return cipher.sumBytes(initialCount()) + cipher.sumBytes(updateCount());
  }

  /** Whether a payload can be added as an update of this segment. */
  public boolean isUpdate(Bytes payload) {
    return cipher.isUpdate(payload, updateCount());
  }

  /**
   * Adds an update to the next version of the segment.
   *
   * @param stored any version, for its initial values
   * @param next what this method returned for the round's previous update; null for the first
   */
  public Bytes add(Bytes stored, Bytes next, Bytes update) {
    return join(
        initialOf(stored), cipher.add(next == null ? null : sumOf(next), update, updateCount()));
  }

  /**
   * Returns the numbers that a site encrypts.
   *
   * @param received the segment's values in the version that the site trained on
   * @param weight from 1 to 2^{@value #WEIGHT_BITS}
   * @throws OutOfRangeException if a value changed and is or was outside the range
   */
  public long[] encode(float[] trained, float[] received, long weight) {
    long[] numbers = new long[updateCount()];
    BigInteger factor = BigInteger.valueOf(weight);
    for (int i = 0; i < trained.length; i++) {
      if (trained[i] != received[i] && !(isInRange(trained[i]) && isInRange(received[i]))) {
        throw new OutOfRangeException(
            OutOfRangeException.tensorAt(manifest, segment, i),
            "value",
            isInRange(trained[i]) ? received[i] : trained[i],
            maxExponent,
            OutOfRangeException.recreateWith(OutOfRangeException.BUFFERS));
      }
      putDigits(quantize(trained[i]).multiply(factor), numbers, VALUE_DIGITS * i, VALUE_DIGITS);
    }
    putDigits(factor, numbers, numbers.length - WEIGHT_DIGITS, WEIGHT_DIGITS);
    return numbers;
  }

  /** Encrypts version 0: the initial bits, and a sum without any weight. */
  Bytes store(AdditiveCipher.Secret secret, float[] values) {
    long[] halves = new long[initialCount()];
    for (int i = 0; i < values.length; i++) {
      int bits = Float.floatToRawIntBits(values[i]);
      halves[HALVES * i] = (char) bits;
      halves[HALVES * i + 1] = bits >>> Short.SIZE;
    }
    return join(
        cipher.add(null, secret.encrypt(halves), halves.length),
        cipher.add(null, secret.encrypt(new long[updateCount()]), updateCount()));
  }

  /** Decrypts a stored segment; empty if it is not a sum of valid updates. */
  Optional<float[]> load(AdditiveCipher.Secret secret, Bytes stored) {
    long[] halves = secret.decrypt(initialOf(stored), initialCount());
    long[] sum = secret.decrypt(sumOf(stored), updateCount());
    BigInteger weight = number(sum, sum.length - WEIGHT_DIGITS, WEIGHT_DIGITS);
    if (weight.signum() < 0
        || !ModelKey.areWithinBound(sum)
        || Arrays.stream(halves).anyMatch(half -> half >>> Short.SIZE != 0)) {
      return Optional.empty();
    }
    float[] values = new float[segment.length()];
    for (int i = 0; i < values.length; i++) {
      BigInteger total = number(sum, VALUE_DIGITS * i, VALUE_DIGITS);
      if (total.abs().compareTo(weight.shiftLeft(VALUE_BITS)) > 0) {
        return Optional.empty();
      }
      float initial =
          Float.intBitsToFloat((int) (halves[HALVES * i] | halves[HALVES * i + 1] << Short.SIZE));
      values[i] =
          total.equals(quantize(initial).multiply(weight))
              ? initial
              : (float)
                  Math.scalb(total.doubleValue() / weight.doubleValue(), maxExponent - VALUE_BITS);
    }
    return Optional.of(values);
  }

  private boolean isInRange(float value) {
    return Math.abs(value) <= Math.scalb(1.0, maxExponent);
  }

  /** A value outside the range can only be an unchanged initial value, and counts as 0. */
  private BigInteger quantize(float value) {
    return isInRange(value)
        ? ExactFloats.truncate(ExactFloats.units(value), maxExponent - VALUE_BITS)
        : BigInteger.ZERO;
  }

  /** Writes digits within ±2^14, lowest first. */
  private static void putDigits(BigInteger number, long[] digits, int from, int count) {
    BigInteger rest = number;
    for (int i = from; i < from + count - 1; i++) {
      digits[i] = rest.longValue() << Long.SIZE - DIGIT_BITS >> Long.SIZE - DIGIT_BITS;
      rest = rest.subtract(BigInteger.valueOf(digits[i])).shiftRight(DIGIT_BITS);
    }
    digits[from + count - 1] = rest.longValueExact();
  }

  private static BigInteger number(long[] digits, int from, int count) {
    BigInteger number = BigInteger.ZERO;
    for (int i = from + count - 1; i >= from; i--) {
      number = number.shiftLeft(DIGIT_BITS).add(BigInteger.valueOf(digits[i]));
    }
    return number;
  }

  private Bytes initialOf(Bytes stored) {
    return new Bytes(stored.array(), stored.offset(), cipher.sumBytes(initialCount()));
  }

  private Bytes sumOf(Bytes stored) {
    int initial = cipher.sumBytes(initialCount());
    return new Bytes(stored.array(), stored.offset() + initial, stored.length() - initial);
  }

  private static Bytes join(Bytes initial, Bytes sum) {
    return Bytes.of(
        ByteBuffer.allocate(initial.length() + sum.length())
            .put(initial.array(), initial.offset(), initial.length())
            .put(sum.array(), sum.offset(), sum.length())
            .array());
  }
}
