// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.privacy;

import anabranch.protocol.message.Protection;
import anabranch.protocol.privacy.Masks;
import java.io.Serializable;
import java.time.Duration;

/**
 * Who may see updates. It travels in the job's graph, so there is no secret in it.
 *
 * @param protection that plans ask for
 * @param keyFile where every TaskManager has the job's private key; null where nothing is sealed
 * @param openingDeadline time that openers have
 * @param adaptiveClip whether the clip of the job's noise follows the median of the norms
 * @param bufferMaxExponent the range of wide buffers, if the operator has set one; else null
 * @param maxOpeningDeadline up to which arriving answers extend the opening deadline; null for a
 *     fixed one
 * @param lostRounds that sites have answered, and that the job's state lacks after a restore
 */
public record PrivacyPolicy(
    Protection protection,
    String keyFile,
    Duration openingDeadline,
    boolean adaptiveClip,
    Integer bufferMaxExponent,
    Duration maxOpeningDeadline,
    long lostRounds)
    implements Serializable {

  public static final PrivacyPolicy NONE =
      new PrivacyPolicy(Protection.PLAIN, null, Duration.ZERO, false);

  /** Their tickets have room in an announcement. */
  private static final int MOST_MASKED = 1000;

  /** A policy that leaves the range of wide buffers to their encoding. */
  public PrivacyPolicy(
      Protection protection, String keyFile, Duration openingDeadline, boolean adaptiveClip) {
    this(protection, keyFile, openingDeadline, adaptiveClip, null, null, 0);
  }

  public Protection.Kind kind() {
    return protection.kind();
  }

  /**
   * The most updates of a round whose sum has so many bits, 0 if it is wide; each has five values
   * then.
   */
  public static int mostContributors(Protection.Kind kind, int bits) {
    if (bits == 0) {
      return kind == Protection.Kind.MASKED ? MOST_MASKED : Integer.MAX_VALUE;
    }
    return (int) Math.min(MOST_MASKED, new Masks(bits).bound(2));
  }

  /**
   * What a plan says; null where updates are plain.
   *
   * @param totalWeight that the updates of a version are expected to have
   */
  public Protection forPlan(long totalWeight) {
    return kind() == Protection.Kind.PLAIN
        ? null
        : new Protection(
            kind(),
            protection.jobKey(),
            protection.openers(),
            protection.bits(),
            protection.clip(),
            totalWeight);
  }
}
