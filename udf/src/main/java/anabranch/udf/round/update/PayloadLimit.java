// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.update;

import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.SegmentTransform;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;

/** The largest valid payload of a segment. */
public final class PayloadLimit {

  private PayloadLimit() {}

  /** In bytes. Buffers travel as dense float32, whatever the encoding. */
  public static long of(ModelManifest manifest, Segment segment, EncodingSettings encoding) {
    if (segment.role() == Role.BUFFER) {
      return EncodingSettings.DENSE_F32.maxBytes(segment.length());
    }
    // The seed has no influence on the number of coefficients.
    TransformCode transform = encoding.transformation().code(0);
    return encoding
        .ofBlock(manifest, segment.block())
        .maxBytes(SegmentTransform.of(transform, manifest, segment).coefficients());
  }
}
