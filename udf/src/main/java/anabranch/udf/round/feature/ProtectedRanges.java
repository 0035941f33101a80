// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.Encryption;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.privacy.EncryptedBuffers;
import anabranch.protocol.privacy.MaskedBuffers;
import anabranch.udf.aggregation.MagnitudeBounds;
import anabranch.udf.round.update.Submission;
import java.util.List;
import java.util.Locale;

/** Chooses how a masked or encrypted round encodes buffers, and explains the limits that apply. */
public final class ProtectedRanges {

  private final boolean wide;
  private final Integer maxExponent;
  private final String ignoredSetting;

  ProtectedRanges(ModelManifest manifest, FeatureSettings policy, boolean wide) {
    this.wide = wide;
    maxExponent = policy.privacy().bufferMaxExponent();
    ignoredSetting = ignoredSetting(manifest, policy);
  }

  /** Names a configured range that an encrypted model was not created with, if there is one. */
  private static String ignoredSetting(ModelManifest manifest, FeatureSettings policy) {
    Encryption encryption = manifest.encryption();
    if (encryption == null) {
      return "";
    }
    String note = "%s has no effect: the encrypted model was created with %d";
    if (policy.bounds().parameters() != encryption.maxExponent()) {
      return note.formatted(MagnitudeBounds.key(Role.PARAMETER), encryption.maxExponent());
    }
    Integer configured = policy.privacy().bufferMaxExponent();
    int created = encryption.bufferMaxExponent().orElse(encryption.maxExponent());
    boolean hasBuffers = manifest.segments().stream().anyMatch(each -> each.role() == Role.BUFFER);
    return hasBuffers && configured != null && configured != created
        ? note.formatted(MagnitudeBounds.key(Role.BUFFER), created)
        : "";
  }

  /** Whether buffers use the wide masked encoding and not their block's grid. */
  public boolean masksWideBuffers() {
    return wide;
  }

  /** Adds the request for the wide encoding, if the round uses it. */
  public TrainingSettings in(TrainingSettings training) {
    return wide ? MaskedBuffers.request(training, maxExponent) : training;
  }

  /** A note for the round report. */
  public String note() {
    return ignoredSetting;
  }

  /** The number of updates that one version of the model can add up. */
  public static int maxUpdates(ModelManifest manifest) {
    return manifest.encryption() != null && manifest.encryption().bufferMaxExponent().isPresent()
        ? EncryptedBuffers.MAX_UPDATES
        : Integer.MAX_VALUE;
  }

  /**
   * @throws IllegalArgumentException if a version cannot hold as many updates as the quorum
   */
  public static void requireRoomForQuorum(ModelManifest manifest, int quorum) {
    if (quorum > maxUpdates(manifest)) {
      throw new IllegalArgumentException(
          "round.quorum is %d, but an encrypted model with buffers takes at most %d updates in a round"
              .formatted(quorum, maxUpdates(manifest)));
    }
  }

  /** A note for an encrypted round whose updates do not have the weight that sites divided by. */
  public static String shortStep(Plan plan, List<Submission> updates) {
    long planned = plan.protectionOrPlain().totalWeight();
    long weight = updates.stream().mapToLong(Submission::weight).sum();
    return plan.protectionOrPlain().kind() != Protection.Kind.ENCRYPTED || weight == planned
        ? ""
        : String.format(
            Locale.ROOT,
            "the updates have a total weight of %d instead of the planned %d, so the"
                + " encrypted parameters moved by %.3g times their mean change",
            weight,
            planned,
            (double) weight / planned);
  }
}
