// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import anabranch.client.method.RoundMethods;
import anabranch.client.protection.SparseUpdate;
import anabranch.client.train.Subspace;
import anabranch.protocol.Bytes;
import anabranch.protocol.codec.Affine;
import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.codec.DecodedSegment;
import anabranch.protocol.codec.Dense;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.F32;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.codec.PackedValues;
import anabranch.protocol.codec.Quantization.Value;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.Seeded;
import anabranch.protocol.codec.SegmentDecoder;
import anabranch.protocol.codec.SegmentTransform;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.codec.Sparsification.Index;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.Lossless;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.EncryptedSlices;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Encodes what one client trained for one plan, as the plan asks for it. Parameters are encoded as
 * coefficients of the plan's transform, buffers always as they are. Not safe for several threads.
 *
 * <p>The client's methods change what is encoded, and learn what the job will read.
 */
public final class UpdateEncoder {

  private static final EncodingSettings WITHOUT_ZEROS =
      new EncodingSettings("without-zeros", Reference.DELTA, Index.SMALLEST, Value.F32, 32, 1);

  private final Plan plan;
  private final ModelManifest manifest;
  private final TransformCode transform;
  private final long seed;

  /** Null unless the plan is masked and sparse. */
  private final SparseUpdate sparse;

  /** Null unless the plan is encrypted and sends one slice. */
  private final EncryptedSlices slices;

  /**
   * @param clientId as checked in
   * @param manifest of the model that the plan is for
   */
  public UpdateEncoder(String clientId, Plan plan, ModelManifest manifest) {
    this.plan = plan;
    this.manifest = manifest;
    this.transform = plan.encoding().transformation().code(plan.seed());
    boolean common = plan.protectionOrPlain().needsCommonPositions(plan.training().noise());
    this.seed = common ? plan.seed() : ClientSeed.of(plan.seed(), clientId);
    this.sparse = SparseUpdate.of(plan, manifest).orElse(null);
    this.slices = EncryptedSlices.of(plan).orElse(null);
  }

  /**
   * Where training may move to, if the plan asks for what the encoding can express alone.
   *
   * @throws IllegalArgumentException if that is a subset of a transform's coefficients
   */
  public Optional<Subspace> subspace() {
    EncodingSettings encoding = plan.encoding();
    boolean seeded = encoding.sparsification().index() == Sparsification.Index.SEEDED;
    boolean plain = transform instanceof TransformCode.Plain;
    if (!encoding.restricted() || plain && !seeded) {
      return Optional.empty();
    }
    if (seeded && !plain) {
      throw new IllegalArgumentException(
          ("%s: training can be restricted to a random subset or to a transform's image,"
                  + " not to both")
              .formatted(encoding.preset()));
    }
    return Optional.of(
        seeded
            ? EncodableSubspace.ofElements(
                manifest,
                segment ->
                    new Seeded(
                        elementSeed(segment),
                        encoding.ofBlock(manifest, segment.block()).sparsification().fraction()))
            : EncodableSubspace.ofImage(manifest, transform));
  }

  /**
   * All segments of the plan's trained blocks, in order.
   *
   * @param received the weights that the training began with, by block index
   * @param trained the weights that it ended with
   * @param methods that the plan asks for
   * @throws IllegalArgumentException if the trained blocks are others than the plan's, or have
   *     values that are not finite
   */
  public List<SegmentUpdate> encode(
      Map<Integer, float[]> received, Map<Integer, float[]> trained, RoundMethods methods) {
    List<SegmentUpdate> segments = new ArrayList<>();
    encode(received, trained, methods, segments::add);
    return segments;
  }

  /**
   * The same, one segment after the other.
   *
   * @param segments takes each as it is encoded
   */
  void encode(
      Map<Integer, float[]> received,
      Map<Integer, float[]> trained,
      RoundMethods methods,
      Consumer<SegmentUpdate> segments) {
    try (EncodingScratch scratch = EncodingScratch.take()) {
      for (int block : plan.assignment().trainBlocks()) {
        float[] after = trained.get(block);
        float[] before = received.get(block);
        if (after == null || after.length != before.length) {
          throw new IllegalArgumentException(
              "the trainer returned %s values for block %d, expected %d"
                  .formatted(after == null ? "no" : after.length, block, before.length));
        }
        boolean silent = methods.areSilent(block);
        for (Segment segment : manifest.segmentsOf(block)) {
          SegmentUpdate update =
              silent && segment.role() != Role.BUFFER
                  ? nothing(segment, scratch)
                  : encode(segment, before, after, methods, scratch);
          segments.accept(Lossless.isRequiredBy(plan) ? PackedValues.compress(update) : update);
        }
        methods.state().encoded(block);
      }
    }
  }

  private SegmentUpdate encode(
      Segment segment,
      float[] before,
      float[] after,
      RoundMethods methods,
      EncodingScratch scratch) {
    return segment.role() == Role.BUFFER
        ? dense(
            segment,
            SendableValues.ofBuffer(manifest, segment, before, after),
            Reference.WEIGHTS,
            scratch)
        : encode(
            segment,
            plan.encoding().ofBlock(manifest, segment.block()),
            before,
            after,
            methods,
            scratch);
  }

  /** That a segment has no change to tell of, in as few bytes as that takes. */
  private SegmentUpdate nothing(Segment segment, EncodingScratch scratch) {
    int coefficients =
        SegmentTransform.of(transform, manifest, segment, scratch.factors()).coefficients();
    return scratch
        .encoder()
        .encode(
            segment.index(),
            new float[coefficients],
            0,
            coefficients,
            Reference.DELTA,
            WITHOUT_ZEROS,
            elementSeed(segment))
        .of(transform);
  }

  private SegmentUpdate encode(
      Segment segment,
      EncodingSettings encoding,
      float[] before,
      float[] after,
      RoundMethods methods,
      EncodingScratch scratch) {
    int length = segment.length();
    float[] values = scratch.values(length);
    for (int i = 0; i < length; i++) {
      int at = segment.offset() + i;
      values[i] = encoding.reference() == Reference.DELTA ? after[at] - before[at] : after[at];
    }
    methods.beforeEncoding(segment, values);
    SendableValues.requireEncodable(manifest, segment, values, encoding);
    if (sparse != null) {
      float[] limited = sparse.withinRange(segment, values, before, after);
      methods.afterEncoding(segment, values, sparse.sent(segment, limited));
      // The protection chooses the elements when it masks the segment.
      return dense(segment, limited, Reference.DELTA, scratch);
    }
    if (slices != null && !slices.includes(segment)) {
      methods.afterEncoding(segment, values, new double[length]);
      return new SegmentUpdate(
          segment.index(), Reference.DELTA, 0, new Dense(), Bytes.EMPTY, new F32(), Bytes.EMPTY);
    }
    SegmentTransform map = SegmentTransform.of(transform, manifest, segment, scratch.factors());
    Optional<BoundedError> bounded = BoundedError.of(encoding);
    if (bounded.isPresent()) {
      SegmentUpdate fitted =
          bounded
              .get()
              .encode(segment.index(), values, BoundedError.shapes(manifest, segment, null));
      methods.afterEncoding(segment, values, decode(fitted, map, segment, scratch));
      return fitted;
    }
    float[] coefficients = values;
    if (!map.isIdentity()) {
      coefficients = scratch.coefficients(map.coefficients());
      map.forward(values, coefficients);
    }
    Affine grid = methods.grid(segment.block()).orElse(null);
    SegmentUpdate update =
        grid != null
            ? new SegmentUpdate(
                segment.index(),
                encoding.reference(),
                length,
                new Dense(),
                Bytes.EMPTY,
                grid,
                Bytes.of(grid.encode(values, 0, length)))
            : scratch
                .encoder()
                .encode(
                    segment.index(),
                    coefficients,
                    0,
                    map.coefficients(),
                    encoding.reference(),
                    encoding,
                    elementSeed(segment))
                .of(transform);
    if (!methods.isEmpty()) {
      methods.afterEncoding(segment, values, decode(update, map, segment, scratch));
    }
    return update;
  }

  private static SegmentUpdate dense(
      Segment segment, float[] values, Reference reference, EncodingScratch scratch) {
    return scratch
        .encoder()
        .encode(
            segment.index(), values, 0, segment.length(), reference, EncodingSettings.DENSE_F32, 0);
  }

  /** Of what this client draws for a segment: the elements of a seeded index, and rounding. */
  private long elementSeed(Segment segment) {
    return seed + segment.index();
  }

  /** The elements that an update says, from the front. */
  private static double[] decode(
      SegmentUpdate update, SegmentTransform map, Segment segment, EncodingScratch scratch) {
    DecodedSegment decoded = scratch.decoded();
    try {
      SegmentDecoder.decode(update, map.coefficients(), SegmentDecoder.EVERY_FINITE, decoded);
    } catch (MalformedUpdateException e) {
      throw new IllegalStateException(
          "segment %d: the encoded data cannot be decoded".formatted(segment.index()), e);
    }
    double[] said = scratch.said(map.coefficients());
    for (int i = 0; i < decoded.count(); i++) {
      said[decoded.dense() ? i : decoded.indices()[i]] = decoded.values()[i];
    }
    if (map.isIdentity()) {
      return said;
    }
    double[] elements = scratch.elements(segment.length());
    map.inverse(said, elements);
    return elements;
  }
}
