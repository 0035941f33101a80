// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Bytes;
import anabranch.protocol.signature.RecordSignature;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.time.Instant;
import java.util.regex.Pattern;

/**
 * To whom a client's name belongs, on {@code <f>.roster} under the client's id. The newest counts.
 *
 * @param clientId 1 to 128 characters of {@code [A-Za-z0-9._-]}
 * @param key the client's public key, Ed25519, 32 bytes; hexadecimal in JSON
 * @param enrolledAt when an operator enrolled it
 * @param revokedAt since when it counts no more, or null while it does
 * @param maxSamples the most samples that count for this client, at least 1; null for no bound
 * @param evaluator whether it only evaluates, whatever its check-in says
 */
public record Enrolment(
    String clientId,
    Bytes key,
    Instant enrolledAt,
    Instant revokedAt,
    @JsonInclude(JsonInclude.Include.NON_NULL) Long maxSamples,
    @JsonInclude(JsonInclude.Include.NON_DEFAULT) boolean evaluator) {

  private static final Pattern CLIENT_ID = Pattern.compile("[A-Za-z0-9._-]{1,128}");

  /**
   * @throws IllegalArgumentException if a component is missing or out of its range
   */
  public Enrolment {
    if (clientId == null || !CLIENT_ID.matcher(clientId).matches()) {
      throw new IllegalArgumentException(
          "client id '%s' must be 1 to 128 characters of A-Z a-z 0-9 . _ -".formatted(clientId));
    }
    if (key == null || key.length() != RecordSignature.KEY_BYTES) {
      throw new IllegalArgumentException(
          "a public key has %d hexadecimal digits".formatted(2 * RecordSignature.KEY_BYTES));
    }
    if (enrolledAt == null) {
      throw new IllegalArgumentException("enrolledAt is missing");
    }
    if (maxSamples != null && maxSamples < 1) {
      throw new IllegalArgumentException("the sample bound must be at least 1, not " + maxSamples);
    }
  }

  /** A client that trains. */
  public Enrolment(
      String clientId, Bytes key, Instant enrolledAt, Instant revokedAt, Long maxSamples) {
    this(clientId, key, enrolledAt, revokedAt, maxSamples, false);
  }

  /** Without a bound on the client's samples. */
  public Enrolment(String clientId, Bytes key, Instant enrolledAt, Instant revokedAt) {
    this(clientId, key, enrolledAt, revokedAt, null);
  }

  /** The same client, which may take part no more. */
  public Enrolment revoked(Instant at) {
    return new Enrolment(clientId, key, enrolledAt, at, maxSamples, evaluator);
  }
}
