// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.model;

import java.io.Serializable;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * That a model lies on its topic as ciphertext. Its values are whole numbers of the unit 2^(E −
 * 24).
 *
 * @param cipher its name
 * @param publicKey in hexadecimal: by which the key is known, and all that it takes to add. It has
 *     a prefix if buffers use the {@linkplain #withWideBuffers wide encoding}
 * @param maxExponent E, from −64 to 64: no value of the model may be beyond ±2^E
 */
public record Encryption(String cipher, String publicKey, int maxExponent) implements Serializable {

  /** Bits of a value's magnitude. */
  public static final int VALUE_BITS = 24;

  private static final Pattern WIDE_BUFFERS = Pattern.compile("buffers(-?[0-9]{1,3}):");

  /**
   * Marks buffers as stored in the wide encoding, within ±2^bufferMaxExponent. The mark is part of
   * the public key because every release checks that key: a site that does not know the encoding
   * stops instead of misreading the model.
   */
  public Encryption withWideBuffers(int bufferMaxExponent) {
    return new Encryption(cipher, "buffers" + bufferMaxExponent + ":" + bareKey(), maxExponent);
  }

  /** The exponent of the buffers' own range; empty if they are stored like parameters. */
  public Optional<Integer> bufferMaxExponent() {
    Matcher mark = WIDE_BUFFERS.matcher(publicKey);
    return mark.lookingAt() ? Optional.of(Integer.valueOf(mark.group(1))) : Optional.empty();
  }

  /** The public key in hexadecimal, without its prefix. */
  public String bareKey() {
    Matcher mark = WIDE_BUFFERS.matcher(publicKey);
    return mark.lookingAt() ? publicKey.substring(mark.end()) : publicKey;
  }

  public int unitExponent() {
    return maxExponent - VALUE_BITS;
  }
}
