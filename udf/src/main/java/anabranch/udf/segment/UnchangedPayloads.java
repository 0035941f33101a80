// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentEncoder;
import anabranch.protocol.codec.SegmentTransform;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.RoundTerms;
import anabranch.udf.payload.SegmentPayload;
import java.util.function.Supplier;

/** Makes the payload that a client would have sent for a segment that it has not changed. */
final class UnchangedPayloads {

  private final ModelManifest manifest;

  /** Made on first use: it is as large as several segments. */
  private SegmentEncoder encoder;

  UnchangedPayloads(ModelManifest manifest) {
    this.manifest = manifest;
  }

  /**
   * Its values are exact. Its positions follow the plan, because a rule may count them.
   *
   * @param id from {@link RecordId#unchanged}
   * @param model the segment's current values, all finite
   */
  SegmentPayload of(RecordId id, int segment, RoundTerms terms, Supplier<float[]> model) {
    SegmentTransform transform =
        SegmentTransform.of(terms.transform(), manifest, manifest.segments().get(segment));
    float[] values = new float[transform.coefficients()];
    if (terms.reference() == Reference.WEIGHTS) {
      transform.forward(model.get(), values);
    }
    EncodingSettings encoding =
        EncodingSettings.DENSE_F32.with(
            terms.uplink() == null ? Sparsification.NONE : terms.uplink());
    if (encoder == null) {
      encoder = new SegmentEncoder();
    }
    SegmentUpdate update =
        encoder.encode(
            segment, values, 0, values.length, terms.reference(), encoding, id.offset() + segment);
    return new SegmentPayload(id, update.of(terms.transform()));
  }
}
