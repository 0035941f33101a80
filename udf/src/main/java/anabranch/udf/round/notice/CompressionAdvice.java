// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.notice;

import anabranch.protocol.Internal;
import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.message.Lossless;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.update.Submission;
import anabranch.udf.version.DownlinkPolicy;
import java.util.Locale;

/** Names the setting that would shorten a round in which transfers took most of the time. */
@Internal
public final class CompressionAdvice {

  /** Two bits per parameter, which is more than large tensors need. */
  private static final double COMPRESSED_SHARE = 1.0 / 16;

  private CompressionAdvice() {}

  /**
   * Returns the text for the report. To limit repetition, only rounds 2, 4, 8 and so on get one.
   *
   * @param downlink null if versions are published in full
   */
  public static String note(OpenRound round, DownlinkPolicy downlink, long now) {
    Plan plan = round.plan();
    if (plan.round() < 2
        || Long.bitCount(plan.round()) > 1
        || plan.encoding().reference() != Reference.DELTA
        || plan.protectionOrPlain().kind() == Protection.Kind.ENCRYPTED) {
      return "";
    }
    boolean uplink =
        plan.encoding().preset().startsWith("dense-")
            && !plan.protectionOrPlain().needsCommonPositions(plan.training().noise())
            && MethodTerms.nameIn(plan.training()).isEmpty();
    boolean sameBothWays = uplink && plan.encoding().equals(EncodingSettings.DENSE_F32);
    double saved = 0;
    for (Submission update : round.complete()) {
      long download = sameBothWays ? update.payloadBytes() : update.denseBytes();
      double up = uplink ? saving(update, update.payloadBytes(), Lossless.UPLOAD_RATE) : 0;
      double down = downlink == null ? saving(update, download, Lossless.DOWNLOAD_RATE) : 0;
      saved = Math.max(saved, up + down);
    }
    double seconds = (now - round.openedAt()) / 1000.0;
    return saved < Math.max(1, seconds / 2)
        ? ""
        : String.format(
            Locale.ROOT,
            "transfers took most of the round: %s.preset: %s would save about %.0f of its %.0f s",
            uplink ? "encoding" : "downlink",
            BoundedError.NAME,
            Math.min(saved, seconds),
            seconds);
  }

  private static double saving(Submission update, long bytes, String metric) {
    double rate = update.metrics().getOrDefault(metric, 0.0);
    return rate > 0 ? Math.max(0, bytes - COMPRESSED_SHARE * update.denseBytes()) / rate : 0;
  }
}
