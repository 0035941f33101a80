// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.model;

import java.io.Serializable;

/**
 * That a model lies on its topic as ciphertext. Its values are whole numbers of the unit 2^(E −
 * 24).
 *
 * @param cipher its name
 * @param publicKey in hexadecimal: by which the key is known, and all that it takes to add
 * @param maxExponent E, from −64 to 64: no value of the model may be beyond ±2^E
 */
public record Encryption(String cipher, String publicKey, int maxExponent) implements Serializable {

  /** Bits of a value's magnitude. */
  public static final int VALUE_BITS = 24;

  public int unitExponent() {
    return maxExponent - VALUE_BITS;
  }
}
