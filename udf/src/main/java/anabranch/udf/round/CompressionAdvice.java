// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.Lossless;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.ModelOutline;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.update.Submission;
import java.util.Locale;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.stream.DoubleStream;

/** Names the setting that would shorten a round in which transfers took much of the time. */
final class CompressionAdvice {

  /** The part of a round that a setting must save. */
  private static final double WORTHWHILE = 0.25;

  private static final String AUTO = "encoding.preset: " + CompressionChoice.AUTO;
  private static final int SLICES = 4;
  private static final int CIPHER_BITS = 40;
  private static final double BOUNDED_BITS = 2;
  private static final double UNCHANGED = Double.POSITIVE_INFINITY;

  /**
   * A setting, with the bits per value that it leaves in each direction.
   *
   * @param proviso empty, or what follows the gain in the advice
   */
  private record Remedy(String setting, double upload, double download, String proviso) {}

  private CompressionAdvice() {}

  /**
   * Returns the text for the report. To limit repetition, only rounds 1, 2, 4 and so on get one.
   *
   * @param sites how many have checked in
   */
  static String note(
      OpenRound round, FederationPolicy policy, ModelManifest manifest, int sites, long now) {
    Plan plan = round.plan();
    OptionalDouble slowest =
        round.complete().stream()
            .flatMapToDouble(update -> DoubleStream.of(downRate(update), upRate(update)))
            .filter(rate -> rate > 0)
            .min();
    if (Long.bitCount(plan.round()) > 1
        || plan.encoding().reference() != Reference.DELTA
        || slowest.isEmpty()) {
      return "";
    }
    CompressionChoice auto =
        CompressionChoice.of(policy, sites, ModelOutline.of(manifest), slowest);
    Remedy remedy = remedy(plan, policy, auto);
    double saved = 0;
    for (Submission update : round.complete()) {
      // A plain update shows how far lossless compression has shortened the version too.
      long download =
          plan.protectionOrPlain().kind() != Protection.Kind.MASKED
                  && plan.encoding().preset().equals("dense-f32")
              ? update.payloadBytes()
              : update.denseBytes();
      // A site has measured no upload before its first one.
      double upRate = plan.round() == 1 && upRate(update) == 0 ? downRate(update) : upRate(update);
      double up = saving(update, update.payloadBytes(), remedy.upload(), upRate);
      double down = saving(update, download, remedy.download(), downRate(update));
      saved = Math.max(saved, policy.downlink() == null ? up + down : up);
    }
    double seconds = (now - round.openedAt()) / 1000.0;
    return saved < Math.max(1, WORTHWHILE * seconds)
        ? ""
        : String.format(
            Locale.ROOT,
            "transfers took much of the round: %s would save about %.0f of its %.0f s%s",
            remedy.setting(),
            Math.min(saved, seconds),
            seconds,
            remedy.proviso());
  }

  private static Remedy remedy(Plan plan, FederationPolicy policy, CompressionChoice auto) {
    Protection protection = plan.protectionOrPlain();
    if (protection.kind() == Protection.Kind.ENCRYPTED) {
      double bits = plan.encoding().errorFeedback() ? UNCHANGED : (double) CIPHER_BITS / SLICES;
      return new Remedy("protection.slices: " + SLICES, bits, bits, ", but it needs more rounds");
    }
    Optional<String> preset = uplinkPreset(plan);
    if (preset.isEmpty()) {
      return new Remedy("downlink.preset: " + BoundedError.NAME, UNCHANGED, BOUNDED_BITS, "");
    }
    boolean isMasked = protection.kind() == Protection.Kind.MASKED;
    double bits = isMasked ? Math.log(2.0 * plan.cohort().size() + 1) / Math.log(2) : BOUNDED_BITS;
    if (auto.level() == CompressionChoice.Level.FEW_BITS) {
      return new Remedy(AUTO, bits, BOUNDED_BITS, " (it chooses %s)".formatted(preset.get()));
    }
    // Under masks, 16 bits leave the upload as it is, which is most of the traffic.
    if (auto.level() == CompressionChoice.Level.INT16 && policy.downlink() == null && !isMasked) {
      return new Remedy(AUTO, Short.SIZE, Short.SIZE, "");
    }
    return new Remedy(
        "encoding.preset: " + preset.get(),
        bits,
        BOUNDED_BITS,
        ", but measure its accuracy (auto compresses less, because %s)".formatted(auto.reason()));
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

  private static double downRate(Submission update) {
    return update.metrics().getOrDefault(Lossless.DOWNLOAD_RATE, 0.0);
  }

  /** 0 for a fast link too, where the time for encoding would make the estimate wrong. */
  private static double upRate(Submission update) {
    double rate = update.metrics().getOrDefault(Lossless.UPLOAD_RATE, 0.0);
    return rate < CompressionChoice.FAST_RATE ? rate : 0;
  }

  private static double saving(Submission update, long bytes, double bits, double rate) {
    return rate > 0 ? Math.max(0, bytes - bits / Float.SIZE * update.denseBytes()) / rate : 0;
  }
}
