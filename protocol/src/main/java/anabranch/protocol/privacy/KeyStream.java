// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.Arrays;
import javax.crypto.Cipher;
import javax.crypto.Mac;
import javax.crypto.spec.IvParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * Numbers that nobody can tell from chance without their key: AES-256 in counter mode from 0,
 * little-endian.
 */
public final class KeyStream {

  public static final int KEY_BYTES = 32;

  private static final SecureRandom RANDOM = new SecureRandom();
  private static final byte[] ZEROS = new byte[4096];
  private static final int BLOCK_BYTES = 16;

  private final Cipher aes;
  private final int[] buffer = new int[ZEROS.length / Integer.BYTES];
  private int position;
  private int limit;

  /** The second of a pair of Gaussians, or NaN. */
  private double spare = Double.NaN;

  /**
   * @param key of {@value #KEY_BYTES} bytes
   */
  public KeyStream(byte[] key) {
    try {
      aes = Cipher.getInstance("AES/CTR/NoPadding");
      aes.init(
          Cipher.ENCRYPT_MODE,
          new SecretKeySpec(key, "AES"),
          new IvParameterSpec(new byte[BLOCK_BYTES]));
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("every Java platform has AES", e);
    }
  }

  /** A key from the operating system's chance. */
  public static byte[] freshKey() {
    byte[] key = new byte[KEY_BYTES];
    RANDOM.nextBytes(key);
    return key;
  }

  /** A key for one purpose: HMAC-SHA256 of the label and of the numbers, eight bytes each. */
  public static byte[] derive(byte[] key, String label, long... numbers) {
    ByteBuffer bytes =
        ByteBuffer.allocate(Long.BYTES * numbers.length).order(ByteOrder.LITTLE_ENDIAN);
    bytes.asLongBuffer().put(numbers);
    return hmac(key, ascii(label), bytes.array());
  }

  static byte[] hmac(byte[] key, byte[]... parts) {
    try {
      Mac mac = Mac.getInstance("HmacSHA256");
      mac.init(new SecretKeySpec(key, "HmacSHA256"));
      Arrays.stream(parts).forEach(mac::update);
      return mac.doFinal();
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("every Java platform has HMAC-SHA256", e);
    }
  }

  static byte[] ascii(String text) {
    return text.getBytes(StandardCharsets.US_ASCII);
  }

  /** The next four bytes. */
  int nextInt() {
    if (position == limit) {
      refill(buffer.length);
    }
    return buffer[position++];
  }

  /** Adds to each number the next draw whose bits in {@code low} are below the bound. */
  void addDraws(long[] numbers, int low, long bound) {
    for (int done = 0; done < numbers.length; ) {
      if (position == limit) {
        refill(Math.min(buffer.length, numbers.length - done));
      }
      done = addBuffered(numbers, done, low, bound);
    }
  }

  private int addBuffered(long[] numbers, int from, int low, long bound) {
    int next = from;
    int end = Math.min(limit, position + numbers.length - from);
    for (int i = position; i < end; i++) {
      int draw = buffer[i] & low;
      if (draw < bound) {
        numbers[next++] += draw;
      }
    }
    position = end;
    return next;
  }

  private void refill(int count) {
    int blocks = (count * Integer.BYTES + BLOCK_BYTES - 1) / BLOCK_BYTES;
    byte[] bytes = aes.update(ZEROS, 0, blocks * BLOCK_BYTES);
    position = 0;
    limit = bytes.length / Integer.BYTES;
    ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN).asIntBuffer().get(buffer, 0, limit);
  }

  /** The next eight bytes. */
  long nextLong() {
    return Integer.toUnsignedLong(nextInt()) | (long) nextInt() << Integer.SIZE;
  }

  /** Uniform in [0, 1), of 53 bits. */
  public double nextDouble() {
    return (nextLong() >>> 11) * 0x1p-53;
  }

  /** Standard normal, by the transform of Box and Muller; the same bits on every machine. */
  public double nextGaussian() {
    double next = spare;
    spare = Double.NaN;
    if (Double.isNaN(next)) {
      double radius = Math.sqrt(-2 * StrictMath.log(nextDouble() + 0x1p-53));
      double angle = 2 * Math.PI * nextDouble();
      next = radius * StrictMath.cos(angle);
      spare = radius * StrictMath.sin(angle);
    }
    return next;
  }
}
