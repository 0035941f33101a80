// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;
import java.io.Serializable;
import java.util.Locale;

/**
 * Who may see an update. There is no secret in it.
 *
 * @param kind each hides what the one before it shows
 * @param jobKey to which updates are sealed, X25519 in hexadecimal; empty where they are not
 * @param openers of masks; null without masks, and if sites mask among themselves
 * @param bits of a masked number, 8 to 31, or 0 for the wide encoding; without masks 0, or those
 *     whose grid a plain sum is to have
 * @param clip L2 norm to which clients scale down what the job cannot measure; 0 for none
 * @param totalWeight by which a client divides its own before it encrypts, or before it masks wide
 *     parameters; else 0
 */
public record Protection(
    Kind kind, String jobKey, Openers openers, int bits, double clip, long totalWeight)
    implements Serializable {

  public static final Protection PLAIN = new Protection(Kind.PLAIN, "", null, 0, 0, 0);

  /** What the job and the brokers see. */
  public enum Kind {
    /** Both see every update. */
    PLAIN,
    /** The job alone does. */
    SEALED,
    /** The job sees the sum of a round. */
    MASKED,
    /** Neither sees an update or the model. */
    ENCRYPTED;

    /** Whether updates travel in envelopes for the job; openers must not see masked ones either. */
    public boolean seals() {
      return this == SEALED || this == MASKED;
    }

    /** Whether the job cannot read the values of an update. */
    public boolean hides() {
      return this == MASKED || this == ENCRYPTED;
    }

    /** Completes "updates are". */
    public String description() {
      return switch (this) {
        case PLAIN -> "not protected from the job";
        case SEALED -> "sealed: only the job can decrypt them";
        case MASKED -> "masked (secure aggregation)";
        case ENCRYPTED -> "homomorphically encrypted";
      };
    }

    /** As the configuration has it. */
    public String keyword() {
      return name().toLowerCase(Locale.ROOT);
    }
  }

  /** Who removes the masks from a sum. */
  @Internal
  public enum Scheme {
    UNMASKING_SERVERS,
    /** Each pair of sites adds opposite masks, so a sum needs the whole cohort. */
    BETWEEN_SITES;

    /** As the configuration has it. */
    public String keyword() {
      return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
  }

  @Internal
  public boolean masksBetweenSites() {
    return kind == Kind.MASKED && openers == null;
  }

  /** Whether parameters are masked in several words each, so that they need no range setting. */
  @Internal
  public boolean masksWideParameters() {
    return kind == Kind.MASKED && bits == 0;
  }

  /** Whether all clients must send the same elements, given the noise that there is, or null. */
  public boolean needsCommonPositions(Noise noise) {
    return kind.hides() || noise != null && noise.protectsClients();
  }
}
