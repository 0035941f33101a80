// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.model.Digest;
import java.io.Serializable;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The parties who together can take the masks off a sum, by their public keys in hexadecimal.
 *
 * @param threshold t, so many of them suffice; 3t ≥ 2c, else a job could have two sums opened that
 *     differ in one client
 * @param signers Ed25519 of each of the c openers, 1 to {@value #MOST}
 * @param sets X25519 of each {@linkplain #members set} of openers
 */
public record Openers(int threshold, List<String> signers, List<String> sets)
    implements Serializable {

  /** Seven have 35 sets, and a client computes a mask for each. */
  public static final int MOST = 7;

  private static final int FINGERPRINT_DIGITS = 32;

  public Openers {
    signers = List.copyOf(signers);
    sets = List.copyOf(sets);
    if (sets.size() != members(signers.size(), threshold).length
        || !Stream.concat(signers.stream(), sets.stream())
            .allMatch(key -> key.matches("[0-9a-f]{64}"))) {
      throw new IllegalArgumentException(
          "the keys of the unmasking servers are missing or damaged");
    }
  }

  /**
   * All sets of c − t + 1 openers, rising; opener i is bit i − 1.
   *
   * @throws IllegalArgumentException if so many may not suffice
   */
  public static int[] members(int count, int threshold) {
    if (count < 1 || count > MOST || threshold > count || 3 * threshold < 2 * count) {
      throw new IllegalArgumentException(
          "%d of %d unmasking servers: there must be 1 to %d, and from two thirds of them to all must answer"
              .formatted(threshold, count, MOST));
    }
    return IntStream.range(1, 1 << count)
        .filter(set -> Integer.bitCount(set) == count - threshold + 1)
        .toArray();
  }

  /**
   * Reads what {@link #toString} wrote.
   *
   * @throws IllegalArgumentException if it is something else
   */
  public static Openers parse(String text) {
    String[] parts = text.strip().split("/");
    if (parts.length != 3) {
      throw new IllegalArgumentException("the keys of unmasking servers have three parts");
    }
    return new Openers(
        Integer.parseInt(parts[0]), List.of(parts[1].split("-")), List.of(parts[2].split("-")));
  }

  /** By which a client knows them: the first half of the SHA-256 of their text. */
  public String fingerprint() {
    byte[] text = toString().getBytes(StandardCharsets.US_ASCII);
    return Digest.ofContent(text, 0, text.length).toHex().substring(0, FINGERPRINT_DIGITS);
  }

  @Override
  public String toString() {
    return threshold + "/" + String.join("-", signers) + "/" + String.join("-", sets);
  }
}
