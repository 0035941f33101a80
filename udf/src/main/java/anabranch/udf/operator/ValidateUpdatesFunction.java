// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.DecodedSegment;
import anabranch.protocol.codec.Dense;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.codec.MalformedUpdateException.Reason;
import anabranch.protocol.codec.PackedValues;
import anabranch.protocol.codec.RandomFactors;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentDecoder;
import anabranch.protocol.codec.SegmentTransform;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.codec.Transformation;
import anabranch.protocol.message.ClientSkip;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.TensorList;
import anabranch.protocol.model.FrozenBlocks;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.privacy.StreamedSum;
import anabranch.udf.aggregation.MagnitudeBounds;
import anabranch.udf.aggregation.rule.SummingRule;
import anabranch.udf.message.ConsumedRecord;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordHeader.FromClient;
import anabranch.udf.payload.PayloadLog;
import anabranch.udf.privacy.UpdateReader;
import anabranch.udf.roster.SignatureCheck;
import anabranch.udf.round.AggregationPolicy;
import anabranch.udf.similarity.UpdateSketch;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.ListIterator;
import java.util.Map;
import java.util.Optional;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.streaming.api.functions.ProcessFunction;
import org.apache.flink.util.Collector;

/**
 * Decodes each update record completely without touching anything, since after admission nothing
 * may fail. It sends exactly one header for every record, garbage included; the values stay in the
 * log, and for a while in memory. It holds no state and never throws.
 */
public final class ValidateUpdatesFunction extends ProcessFunction<ConsumedRecord, RecordHeader> {

  /** Of one record, so that the aggregator need not unpack it again. */
  private static final int MAX_UNPACKED_BYTES = 16 << 20;

  private final ModelManifest manifest;
  private final MagnitudeBounds bounds;
  private final AggregationPolicy aggregation;
  private final Transformation transformation;
  private final boolean sketching;
  private final PayloadLog log;
  private final SignatureCheck signatures;
  private final UpdateReader.Source source;

  private transient UpdateReader reader;
  private transient DecodedSegment decoded;
  private transient RandomFactors factors;
  private transient Variances variances;
  private transient BitSet frozen;
  private transient boolean leavesOutUnlisted;
  private transient PayloadLog.Access payloads;

  /**
   * @param bounds how large values may be
   * @param aggregation what becomes of updates
   * @param transformation what a plan asks for; the norm of anything else is not measured
   * @param sketching whether headers carry a sketch of the values, for the similarity report
   * @param log in which the records lie
   * @param signatures what clients have to sign
   * @param source how updates are protected
   */
  public ValidateUpdatesFunction(
      ModelManifest manifest,
      MagnitudeBounds bounds,
      AggregationPolicy aggregation,
      Transformation transformation,
      boolean sketching,
      PayloadLog log,
      SignatureCheck signatures,
      UpdateReader.Source source) {
    this.source = source;
    this.manifest = manifest;
    this.bounds = bounds;
    this.aggregation = aggregation;
    this.transformation = transformation;
    this.sketching = sketching;
    this.log = log;
    this.signatures = signatures;
  }

  @Override
  public void open(OpenContext context) {
    reader = source.open(manifest);
    decoded = new DecodedSegment();
    factors = new RandomFactors();
    variances = new Variances(manifest);
    frozen = FrozenBlocks.of(manifest);
    try {
      leavesOutUnlisted = aggregation.rule().leavesOutUnlisted();
    } catch (Exception | Error e) {
      PluginFailures.failIfPlugin(e, "as the job started", aggregation.rule());
      throw e;
    }
    payloads = log.open();
  }

  @Override
  public void close() {
    if (payloads != null) {
      payloads.close();
    }
  }

  @Override
  public void processElement(ConsumedRecord record, Context context, Collector<RecordHeader> out) {
    int opener = reader.opener(record.key(), record.value());
    // Openers are on no roster: the configuration has their keys.
    RecordHeader header = opener == 0 ? signatures.check(record, this::validate) : validate(record);
    out.collect(
        opener > 0 && header instanceof RecordHeader.Update update
            ? new RecordHeader.Answer(opener, update)
            : header);
  }

  private FromClient validate(ConsumedRecord record) {
    ClientUpdate update = null;
    try {
      if (record.value() == null) {
        throw new MalformedUpdateException(Reason.UNREADABLE, "the record has no value");
      }
      Optional<ClientSkip> skip = Records.decodeIfClientSkip(record.value());
      if (skip.isPresent()) {
        return RecordHeader.Unusable.skipped(record, skip.get());
      }
      UpdateReader.Opened opened = reader.read(record.value());
      update = opened.update();
      List<SegmentUpdate> parts = new ArrayList<>(TensorList.segmentsOf(update));
      RecordHeader.Update header = check(record, opened, parts);
      long unpacked = parts.stream().mapToLong(part -> part.values().length()).sum();
      payloads.remember(record.id(), (int) Math.max(record.size(), unpacked), parts);
      return header;
    } catch (MalformedUpdateException e) {
      if (update == null && record.value() != null) {
        update = reader.readRejected(record.value()).orElse(null);
      }
      return new RecordHeader.Unusable(
          record.id(),
          record.size(),
          e.reason().name(),
          e.getMessage(),
          update == null ? null : update.clientId(),
          update == null ? 0 : update.session(),
          update == null ? 0 : update.planId(),
          record.prefix(),
          null);
    }
  }

  /**
   * @param parts the update's segments; packed ones may be replaced by their values
   */
  private RecordHeader.Update check(
      ConsumedRecord record, UpdateReader.Opened opened, List<SegmentUpdate> parts)
      throws MalformedUpdateException {
    ClientUpdate update = opened.update();
    BitSet seen = new BitSet();
    BitSet zeros = new BitSet();
    long payloadBytes = 0;
    long denseBytes = 0;
    Reference parameters = null;
    TransformCode transform = new TransformCode.Plain();
    float[] sketch = new float[sketching ? UpdateSketch.WIDTH : 0];
    double squaredNorm = 0;
    double squaredBufferNorm = 0;
    Map<String, Double> metrics = update.part() == 0 ? update.metrics() : Map.of();
    for (ListIterator<SegmentUpdate> each = parts.listIterator(); each.hasNext(); ) {
      SegmentUpdate part = each.next();
      Segment segment = segment(part, seen);
      if (segment.role() == Role.BUFFER) {
        requireReference(part, Reference.WEIGHTS);
        requireTransform(part, new TransformCode.Plain());
      } else if (parameters == null) {
        parameters = part.reference();
        transform = part.transform();
        requireSound(part);
      } else {
        requireReference(part, parameters);
        requireTransform(part, transform);
      }
      requireAllWeights(part);
      reader.check(part, segment, update.round());
      payloadBytes += (long) part.index().length() + part.values().length();
      denseBytes += (long) Float.BYTES * segment.length();
      if (ExactSum.isSummed(manifest, segment)) {
        metrics = describeSum(metrics, part.values());
      }
      if (reader.hides(segment)) {
        continue;
      }
      boolean buffer = segment.role() == Role.BUFFER;
      // What the plan does not ask for is refused later, and may be made to take gigabytes here.
      boolean measured = buffer || transformation.describes(part.transform());
      double squares = check(part, segment, buffer || sketching, measured);
      if (isFoldedOnArrival()
          && denseBytes <= MAX_UNPACKED_BYTES
          && PackedValues.isPacked(part)
          && decoded.count() == part.count()) {
        each.set(part.withValues(Bytes.ofFloats(decoded.values(), 0, part.count())));
      }
      if (buffer) {
        variances.check(segment, decoded);
        squaredBufferNorm += squares;
      } else {
        squaredNorm += squares;
        if (measured
            && squares == 0
            && parameters == Reference.DELTA
            && frozen.get(segment.block())) {
          zeros.set(segment.index());
        }
        if (sketching) {
          UpdateSketch.add(sketch, segment.index(), decoded);
        }
      }
    }
    return new RecordHeader.Update(
        record.id(),
        record.size(),
        update.clientId(),
        update.session(),
        update.planId(),
        update.round(),
        update.part(),
        update.parts(),
        update.samples(),
        metrics,
        seen.stream().toArray(),
        parameters,
        transform,
        payloadBytes,
        denseBytes,
        sketch,
        squaredNorm,
        squaredBufferNorm,
        record.prefix(),
        reader.ticket(opened),
        TensorList.in(update, manifest),
        zeros.isEmpty() ? null : zeros.stream().toArray(),
        opened.masked());
  }

  /** Otherwise updates wait in the cache, which holds many more of them packed. */
  private boolean isFoldedOnArrival() {
    return aggregation.rule() instanceof SummingRule
        && !aggregation.selection().isOn()
        && !aggregation.weighting().isOn();
  }

  private Map<String, Double> describeSum(Map<String, Double> metrics, Bytes payload) {
    return StreamedSum.isOn(manifest)
        ? ExactSum.withLengths(
            StreamedSum.of(payload).orElseThrow().addTo(metrics),
            ExactSum.lengths(StreamedSum.runsOf(payload)).orElseThrow())
        : ExactSum.withLengths(metrics, ExactSum.lengths(payload).orElseThrow());
  }

  private Segment segment(SegmentUpdate part, BitSet seen) throws MalformedUpdateException {
    if (part.segment() < 0 || part.segment() >= manifest.segments().size()) {
      throw new MalformedUpdateException(
          Reason.SEGMENT,
          "segment %d, the manifest has 0 to %d"
              .formatted(part.segment(), manifest.segments().size() - 1));
    }
    if (seen.get(part.segment())) {
      throw new MalformedUpdateException(
          Reason.SEGMENT, "segment %d twice in one record".formatted(part.segment()));
    }
    seen.set(part.segment());
    return manifest.segments().get(part.segment());
  }

  private static void requireReference(SegmentUpdate part, Reference reference)
      throws MalformedUpdateException {
    if (part.reference() != reference) {
      throw new MalformedUpdateException(
          Reason.REFERENCE,
          "segment %d is encoded as %s, expected %s"
              .formatted(part.segment(), part.reference(), reference));
    }
  }

  private static void requireTransform(SegmentUpdate part, TransformCode transform)
      throws MalformedUpdateException {
    if (!part.transform().equals(transform)) {
      throw new MalformedUpdateException(
          Reason.TRANSFORM,
          "segment %d is encoded as %s, expected %s"
              .formatted(part.segment(), part.transform(), transform));
    }
  }

  private static void requireSound(SegmentUpdate part) throws MalformedUpdateException {
    if (part.transform() instanceof TransformCode.LowRankFactor factor && factor.rank() < 1) {
      throw new MalformedUpdateException(
          Reason.PARAMETER,
          "segment %d: a low-rank factor of %d columns, it has at least 1"
              .formatted(part.segment(), factor.rank()));
    }
  }

  /** In a plain mean an element that is not listed counts as 0: right for a difference alone. */
  private void requireAllWeights(SegmentUpdate part) throws MalformedUpdateException {
    if (part.reference() == Reference.WEIGHTS
        && !(part.indexCode() instanceof Dense)
        && !leavesOutUnlisted) {
      throw new MalformedUpdateException(
          Reason.REFERENCE,
          "segment %d has only some of the weights, which requires the coordinate-count mean"
              .formatted(part.segment()));
    }
  }

  /**
   * Refuses what does not decode.
   *
   * @param decodes whether the values are needed afterwards
   * @return Σx² over the elements if it is {@code measured}, else 0
   */
  private double check(SegmentUpdate part, Segment segment, boolean decodes, boolean measured)
      throws MalformedUpdateException {
    int maxExponent = bounds.maxExponent(segment.role());
    SegmentTransform transform = SegmentTransform.of(part.transform(), manifest, segment, factors);
    int coefficients = transform.coefficients();
    try {
      if (measured && !decodes && transform.keepsLengths()) {
        return SegmentDecoder.squaredNorm(part, coefficients, maxExponent, decoded);
      }
      if (measured || decodes) {
        SegmentDecoder.decode(part, coefficients, maxExponent, decoded);
        return measured ? transform.squaredNorm(decoded) : 0;
      }
      SegmentDecoder.check(part, coefficients, maxExponent, decoded);
      return 0;
    } catch (MalformedUpdateException e) {
      String detail =
          e.reason() == Reason.MAGNITUDE
              ? MagnitudeErrors.describe(manifest, part, transform, maxExponent, decoded)
              : e.getMessage();
      throw new MalformedUpdateException(
          e.reason(), "segment %d: %s".formatted(part.segment(), detail));
    }
  }
}
