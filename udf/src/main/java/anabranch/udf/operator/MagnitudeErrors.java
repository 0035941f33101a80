// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.protocol.codec.DecodedSegment;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.codec.SegmentDecoder;
import anabranch.protocol.codec.SegmentTransform;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.udf.aggregation.MagnitudeBounds;
import java.util.stream.IntStream;

/** Explains which tensor of an update is out of range. Sites can read it, so it names no values. */
final class MagnitudeErrors {
  private MagnitudeErrors() {}

  /**
   * @param part that the decoder has refused for its magnitude
   * @param scratch overwritten
   * @throws MalformedUpdateException if its indices are malformed as well
   */
  static String describe(
      ModelManifest manifest,
      SegmentUpdate part,
      SegmentTransform transform,
      int maxExponent,
      DecodedSegment scratch)
      throws MalformedUpdateException {
    Segment segment = manifest.segments().get(part.segment());
    SegmentDecoder.decodeChecked(part, transform.coefficients(), scratch);
    float[] values = scratch.values();
    double bound = Math.min(Math.scalb(1.0, maxExponent), Float.MAX_VALUE);
    int at =
        IntStream.range(0, scratch.count())
            .filter(i -> !(Math.abs(values[i]) <= bound))
            .findFirst()
            .orElse(-1);
    String where =
        at >= 0 && transform.isIdentity()
            ? "tensor '%s'"
                .formatted(
                    manifest.tensorAt(segment, scratch.dense() ? at : scratch.indices()[at]).name())
            : "the segment that starts with tensor '%s'"
                .formatted(manifest.tensorAt(segment, 0).name());
    return at >= 0 && !Float.isFinite(values[at])
        ? where + " has a value that is not finite"
        : "%s has a value beyond ±2^%d: raise %s"
            .formatted(where, maxExponent, MagnitudeBounds.key(segment.role()));
  }
}
