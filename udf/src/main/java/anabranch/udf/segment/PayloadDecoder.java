// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.codec.DecodedSegment;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.codec.SegmentDecoder;
import anabranch.protocol.codec.SegmentTransform;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.udf.message.Order;
import anabranch.udf.payload.SegmentPayload;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Supplier;

/** Decodes payloads into one array that is used again and again. */
final class PayloadDecoder {

  private static final int[] ONE_RUN = {Integer.MAX_VALUE};

  private final ModelManifest manifest;
  private final Map<Integer, int[]> tensorEnds = new HashMap<>();
  private final DecodedSegment decoded = new DecodedSegment();

  PayloadDecoder(ModelManifest manifest) {
    this.manifest = manifest;
  }

  /**
   * Where the runs of a payload's coefficients end that are rounded to one scale: its tensors, or
   * the whole of a transform. Null for buffers, whose elements are unrelated in scale.
   */
  int[] runsOfOneScale(SegmentPayload payload) {
    Segment segment = manifest.segments().get(payload.update().segment());
    if (segment.role() == Role.BUFFER) {
      return null;
    }
    if (!(payload.update().transform() instanceof TransformCode.Plain)) {
      return ONE_RUN;
    }
    return tensorEnds.computeIfAbsent(
        segment.index(),
        index ->
            manifest.tensorsOf(segment).stream()
                .mapToInt(tensor -> tensor.offset() + tensor.size() - segment.offset())
                .toArray());
  }

  /** What was decoded last. */
  DecodedSegment decoded() {
    return decoded;
  }

  SegmentTransform transform(TransformCode code, int segment) {
    return SegmentTransform.of(code, manifest, manifest.segments().get(segment));
  }

  /**
   * Decodes what was checked when it was admitted, against its own bound.
   *
   * @return number of the segment's coefficients
   */
  int decodeAdmitted(SegmentPayload payload) {
    SegmentUpdate update = payload.update();
    int coefficients = transform(update.transform(), update.segment()).coefficients();
    try {
      SegmentDecoder.decodeChecked(update, coefficients, decoded);
      return coefficients;
    } catch (MalformedUpdateException e) {
      throw new IllegalStateException(
          "record %s was valid when it was admitted but can no longer be decoded"
              .formatted(payload.id()),
          e);
    }
  }

  /**
   * Decodes an admitted payload of a fold, and applies the fold's clipping.
   *
   * @param model the segment's current values; read only if the payload is clipped
   * @return number of the segment's coefficients
   */
  int decodeClipped(SegmentPayload payload, Order.Fold fold, Supplier<float[]> model) {
    int coefficients = decodeAdmitted(payload);
    if (fold.clip() != null) {
      double clip = fold.clip();
      float[] current = model.get();
      float[] values = decoded.values();
      for (int i = 0; i < decoded.count(); i++) {
        double from = current[decoded.dense() ? i : decoded.indices()[i]];
        values[i] = (float) (from + clip * (values[i] - from));
      }
    }
    return coefficients;
  }

  /**
   * The elements that an admitted payload says, one that it does not list as 0.
   *
   * @param scale that they are multiplied with
   * @return a new array
   */
  float[] elements(SegmentPayload payload, double scale) {
    return elements(payload, decodeAdmitted(payload), scale);
  }

  /** The same for a fold, with its clipping and scale. */
  float[] elements(SegmentPayload payload, Order.Fold fold, Supplier<float[]> model) {
    return elements(payload, decodeClipped(payload, fold, model), fold.scale());
  }

  private float[] elements(SegmentPayload payload, int count, double scale) {
    double[] coefficients = new double[count];
    for (int i = 0; i < decoded.count(); i++) {
      coefficients[decoded.dense() ? i : decoded.indices()[i]] = scale * decoded.values()[i];
    }
    Segment segment = manifest.segments().get(payload.update().segment());
    double[] elements = coefficients;
    SegmentTransform transform = transform(payload.update().transform(), segment.index());
    if (!transform.isIdentity()) {
      elements = new double[segment.length()];
      transform.inverse(coefficients, elements);
    }
    float[] values = new float[segment.length()];
    for (int i = 0; i < values.length; i++) {
      values[i] = (float) elements[i];
    }
    return values;
  }

  /** Decodes what this or an earlier job has published. */
  void decodePublished(SegmentPayload payload) {
    int segment = payload.update().segment();
    try {
      SegmentDecoder.decodePublished(payload.update(), manifest.segments().get(segment), decoded);
    } catch (MalformedUpdateException e) {
      throw new IllegalStateException(
          "segment %d of the announced model, record %s, cannot be loaded (%s):"
                  .formatted(segment, payload.id(), e.getMessage())
              + " no job of this release writes that; initialize the model under another name",
          e);
    }
  }
}
