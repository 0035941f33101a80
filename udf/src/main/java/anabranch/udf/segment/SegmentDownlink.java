// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.PackedValues;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.aggregation.DampedFeedback;
import anabranch.udf.aggregation.DownlinkEncoder;
import anabranch.udf.message.Order;
import anabranch.udf.message.RoundTerms;
import java.util.function.Function;

/** Turns the steps of the open segment into compressed deltas, with damped or plain feedback. */
final class SegmentDownlink {

  /** Keeps the residual below half a step, as the backstop of damped feedback would. */
  private static final double SMALL_ERROR = 1.0 / 3;

  private final ModelManifest manifest;
  private final PayloadDecoder decoder;

  /** Made when the first change is encoded: it is as large as several segments. */
  private DownlinkEncoder encoder;

  /** Null under plain feedback, and before the first step under damped feedback. */
  private Borrowed<DampedFeedback> feedback;

  SegmentDownlink(ModelManifest manifest, PayloadDecoder decoder) {
    this.manifest = manifest;
    this.decoder = decoder;
  }

  static boolean travelsAsChange(RoundTerms round) {
    return round.reference() == Reference.DELTA && round.downlink() != null;
  }

  /** The downlink's encoding if its feedback is damped, else null. */
  static EncodingSettings damped(RoundTerms round) {
    boolean asked = round.dampedDownlink() && travelsAsChange(round);
    if (!asked || !DampedFeedback.isNeededFor(round.downlink())) {
      return null;
    }
    // The steps of shared-low-rank grow while its directions settle, which looks like divergence.
    boolean bounded =
        round.lowRank() != null
            && BoundedError.of(round.downlink()).filter(e -> e.error() <= SMALL_ERROR).isPresent();
    return bounded ? null : round.downlink();
  }

  void begin(SegmentStore store) {
    feedback = new Borrowed<>(store.feedback);
  }

  void end() {
    feedback.giveBack();
  }

  /** Forgets what was observed, because the model or the downlink's settings have changed. */
  void reset() {
    feedback.set(null);
  }

  /**
   * Adds the damped residual to a step.
   *
   * @param step changed in place and returned
   * @param residual null for none
   */
  float[] addResidual(float[] step, float[] residual) {
    DampedFeedback before = feedback.get() == null ? DampedFeedback.INITIAL : feedback.get();
    feedback.set(before.afterStep(step, residual));
    return feedback.get().addResidual(step, residual);
  }

  /** Compresses a delta without loss, if the order asks for that. */
  static SegmentUpdate compressed(Order.Publish order, float[] previous, SegmentUpdate delta) {
    if (!order.lossless()) {
      return delta;
    }
    return delta.reference() == Reference.WEIGHTS && delta.count() == previous.length
        ? PackedValues.relativeTo(previous, delta)
        : PackedValues.compress(delta);
  }

  /** Whether a growing residual was detected since the last delta. */
  boolean residualGrew() {
    return feedback.get() != null && feedback.get().limit().tightened();
  }

  /**
   * Encodes the delta of a version.
   *
   * @param elements those that may be published, null for all
   */
  DownlinkEncoder.Step encode(
      Order.Publish order,
      float[] published,
      float[] change,
      EncodingSettings preset,
      int[] elements) {
    if (encoder == null) {
      encoder = new DownlinkEncoder(decoder.decoded(), manifest);
    }
    Function<EncodingSettings, DownlinkEncoder.Step> with =
        encoding ->
            elements == null
                ? encoder.encode(order.segment(), order.version(), published, change, encoding)
                : encoder.encode(
                    order.segment(), order.version(), published, change, encoding, elements);
    if (feedback.get() == null) {
      return with.apply(preset);
    }
    DownlinkEncoder.Step step = feedback.get().encode(preset, elements, with);
    feedback.set(feedback.get().afterDelta(change, step.residual()));
    return step;
  }
}
