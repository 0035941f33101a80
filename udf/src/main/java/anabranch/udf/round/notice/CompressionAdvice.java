// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.notice;

import anabranch.protocol.Internal;
import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.Lossless;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.update.Submission;
import anabranch.udf.version.DownlinkPolicy;
import java.util.Locale;
import java.util.Optional;

/** Names the setting that would shorten a round in which transfers took most of the time. */
@Internal
public final class CompressionAdvice {

  /** Two bits per parameter, which is more than large tensors need. */
  private static final double COMPRESSED_SHARE = 1.0 / 16;

  private CompressionAdvice() {}

  /**
   * Returns the text for the report. To limit repetition, only rounds 1, 2, 4 and so on get one.
   *
   * @param downlink null if versions are published in full
   */
  public static String note(OpenRound round, DownlinkPolicy downlink, long now) {
    Plan plan = round.plan();
    if (Long.bitCount(plan.round()) > 1
        || plan.encoding().reference() != Reference.DELTA
        || plan.protectionOrPlain().kind() == Protection.Kind.ENCRYPTED) {
      return "";
    }
    Optional<String> preset = uplinkPreset(plan);
    boolean uplink = preset.isPresent();
    boolean sameBothWays =
        uplink
            && plan.encoding().equals(EncodingSettings.DENSE_F32)
            && !plan.protectionOrPlain().kind().hides();
    double saved = 0;
    for (Submission update : round.complete()) {
      long download = sameBothWays ? update.payloadBytes() : update.denseBytes();
      double downRate = update.metrics().getOrDefault(Lossless.DOWNLOAD_RATE, 0.0);
      // A site has measured no upload before its first one.
      double upRate =
          update.metrics().getOrDefault(Lossless.UPLOAD_RATE, plan.round() == 1 ? downRate : 0);
      double up = uplink ? saving(update, update.payloadBytes(), upRate) : 0;
      double down = downlink == null ? saving(update, download, downRate) : 0;
      saved = Math.max(saved, up + down);
    }
    double seconds = (now - round.openedAt()) / 1000.0;
    return saved < Math.max(1, seconds / 2)
        ? ""
        : String.format(
            Locale.ROOT,
            "transfers took most of the round: %s.preset: %s would save about %.0f of its %.0f s",
            uplink ? "encoding" : "downlink",
            preset.orElse(BoundedError.NAME),
            Math.min(saved, seconds),
            seconds);
  }

  /** Empty if the uploads are compressed already, or if no preset fits the plan. */
  private static Optional<String> uplinkPreset(Plan plan) {
    Protection protection = plan.protectionOrPlain();
    Noise noise = plan.training().noise();
    if (!plan.encoding().preset().startsWith("dense-")
        || !MethodTerms.nameIn(plan.training()).isEmpty()
        || noise != null && noise.protectsClients()) {
      return Optional.empty();
    }
    return protection.kind() != Protection.Kind.MASKED
        ? Optional.of(BoundedError.NAME)
        : Optional.of(SharedLowRank.GRID_NAME)
            .filter(name -> protection.masksWideParameters() && protection.clip() == 0);
  }

  private static double saving(Submission update, long bytes, double rate) {
    return rate > 0 ? Math.max(0, bytes - COMPRESSED_SHARE * update.denseBytes()) / rate : 0;
  }
}
