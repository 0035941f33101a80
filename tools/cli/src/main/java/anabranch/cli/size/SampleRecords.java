// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.size;

import anabranch.client.link.StoredRecord;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.avro.UpdateParts;
import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.codec.Dense;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentEncoder;
import anabranch.protocol.codec.SegmentTransform;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.lowrank.LowRankSum;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.AggregationSummary;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Assignment;
import anabranch.protocol.message.BlockGrid;
import anabranch.protocol.message.BlockSnapshot;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientReceipt;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.Contribution;
import anabranch.protocol.message.Deliveries;
import anabranch.protocol.message.Draw;
import anabranch.protocol.message.Ledger;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.message.ModelDelta;
import anabranch.protocol.message.ModelSegment;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.Receipt;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.RoundReport.Cohort;
import anabranch.protocol.message.RoundReport.PlanSummary;
import anabranch.protocol.message.RoundReport.Timing;
import anabranch.protocol.message.RoundReport.Traffic;
import anabranch.protocol.message.RoundSettings;
import anabranch.protocol.message.RunStatus;
import anabranch.protocol.message.StageMovement;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.MaskedParameters;
import anabranch.udf.aggregation.FixedPointGrid;
import anabranch.udf.round.CohortLimits;
import anabranch.udf.round.RoundReporter;
import anabranch.udf.round.ledger.DeliveryCount;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.stream.IntStream;

/**
 * What records of a later round take in Kafka's log: they are written by the code that writes the
 * real ones, with identities and times as long as they ever become, and with numbers drawn at
 * random for what clients train.
 */
final class SampleRecords {

  /** As text a number takes what its digits take, and what is measured has all of them. */
  private static final double MEASURED = Math.PI;

  /** What the shipped client measures. */
  static final Map<String, Double> METRICS =
      Map.of(
          "loss", MEASURED,
          "accuracy", MEASURED,
          "steps", 100.0,
          "seconds", MEASURED,
          "heldOutLoss", MEASURED,
          "heldOutAccuracy", MEASURED,
          "heldOutSamples", MEASURED,
          "peakMemoryBytes", MEASURED);

  private static final long IDENTITY = Long.MAX_VALUE;
  private static final long NOW = 1_800_000_000_000L;
  private static final long LATE = 5_000;
  private static final long SAMPLES = 500_000;
  private static final int ROUND_DIGITS = 4;
  private static final Digest DIGEST = Digest.of(new byte[Digest.LENGTH]);
  private static final float[] VALUES = values();

  /** Segments of the same shape take the same bytes, so one of each is encoded. */
  private record Shape(int coefficients, EncodingSettings encoding) {}

  private final PlannedFederation workload;
  private final FederationConfig config;
  private final SegmentEncoder encoder = new SegmentEncoder();
  private final Map<Shape, SegmentUpdate> encoded = new HashMap<>();

  SampleRecords(PlannedFederation workload) {
    this.workload = workload;
    this.config = workload.config();
  }

  private static float[] values() {
    SplittableRandom random = new SplittableRandom(1);
    float[] values = new float[Segment.MAX_LENGTH];
    for (int i = 0; i < values.length; i++) {
      values[i] = (float) random.nextGaussian();
    }
    return values;
  }

  /** An update of one client, in all its records. */
  long update() {
    ClientUpdate whole =
        new ClientUpdate(
            clientId(0),
            IDENTITY,
            IDENTITY,
            LATE,
            0,
            1,
            SAMPLES,
            METRICS,
            workload.trainedSegments().stream().map(this::uploaded).toList());
    return UpdateParts.split(whole).stream()
        .mapToLong(part -> StoredRecord.bytes(workload.idLength(), Records.size(part)))
        .sum();
  }

  private SegmentUpdate uploaded(Segment segment) {
    SegmentUpdate plain = encoded(segment, config.encoding());
    return config.privacy().protection().masksWideParameters() && segment.role() != Role.BUFFER
        ? plain.withValues(
            Bytes.of(new byte[MaskedParameters.payloadBytes(segment, plain.count())]))
        : plain;
  }

  private SegmentUpdate encoded(Segment segment, EncodingSettings asked) {
    ModelManifest manifest = workload.manifest();
    boolean buffer = segment.role() == Role.BUFFER;
    EncodingSettings encoding =
        buffer ? EncodingSettings.DENSE_F32 : asked.ofBlock(manifest, segment.block());
    TransformCode transform = encoding.transformation().code(IDENTITY);
    int coefficients = SegmentTransform.of(transform, manifest, segment).coefficients();
    Optional<SharedLowRank> lowRank = SharedLowRank.of(encoding);
    if (lowRank.isPresent()) {
      LowRankSum sum =
          new LowRankSum(
              lowRank.get().rank(),
              config.cohort().size(),
              1,
              0,
              0,
              true,
              SharedLowRank.EXACT_LAYOUT);
      Bytes words = Hidden.pack(new long[sum.words(manifest, segment)], sum.bits());
      return new SegmentUpdate(
          segment.index(),
          Reference.DELTA,
          segment.length(),
          new Dense(),
          Bytes.EMPTY,
          new Hidden(),
          words);
    }
    Optional<BoundedError> bounded = BoundedError.of(encoding);
    return encoded.computeIfAbsent(
        new Shape(coefficients, encoding),
        shape ->
            bounded.isPresent()
                ? bounded
                    .get()
                    .encode(segment.index(), VALUES, BoundedError.shapes(manifest, segment, null))
                : encoder
                    .encode(
                        segment.index(),
                        VALUES,
                        0,
                        coefficients,
                        buffer ? Reference.WEIGHTS : asked.reference(),
                        encoding,
                        IDENTITY)
                    .of(transform));
  }

  /** What leads from one version of some segments to the next, where versions travel as changes. */
  long changes(List<Segment> segments, EncodingSettings encoding) {
    return segments.stream()
        .map(s -> new ModelDelta(s.block(), LATE, LATE - 1, encoded(s, encoding)))
        .mapToLong(d -> StoredRecord.bytes(StoredRecord.ABSENT, Records.encode(d).length))
        .sum();
  }

  /** One version of some segments. */
  long version(List<Segment> segments) {
    byte[] content = new byte[Float.BYTES * Segment.MAX_LENGTH];
    return segments.stream()
        .mapToLong(segment ->
            StoredRecord.bytes(
                workload.manifest().ringKey(segment, 0).length(),
                Records.size(
                    new ModelSegment(
                        segment.block(),
                        segment.index(),
                        LATE,
                        new Bytes(content, 0, Float.BYTES * segment.length())))))
        .sum();
  }

  long checkIn() {
    ClientCheckIn checkIn =
        new ClientCheckIn(
            clientId(0),
            IDENTITY,
            ClientCheckIn.Status.READY,
            SAMPLES,
            1L << 32,
            "anabranch 0.1.0");
    return StoredRecord.bytes(workload.idLength(), Records.encode(checkIn).length);
  }

  /** The announcement that closes a round and opens the next. */
  long announcement() {
    byte[] announcement =
        Records.encode(
            new Announcement(
                config.federation(),
                1,
                LATE,
                LATE,
                DIGEST,
                IntStream.range(0, workload.manifest().blocks().size())
                    .mapToObj(b -> new BlockVersion(b, LATE, LATE, DIGEST, NOW, snapshot()))
                    .toList(),
                Announcement.State.RUNNING,
                "",
                plan(),
                new RoundReceipts(
                        IDENTITY,
                        LATE,
                        RoundOutcome.COMPLETED,
                        cohort().stream().map(id -> new Receipt(id, Outcome.FOLDED)).toList(),
                        List.of(),
                        !workload.isCohortNamed())
                    .announced()));
    byte[] status = JsonRecords.encode(new RunStatus(null, 0, 0, false, false, 0, null, null));
    return StoredRecord.bytes(
        "announcement/0".length(),
        announcement.length,
        StoredRecord.header(RunStatus.HEADER, status.length));
  }

  /** A client's receipt where it does not come with the announcement, else 0. */
  long receipt() {
    byte[] receipt = Records.encode(new ClientReceipt(IDENTITY, LATE, Outcome.FOLDED));
    return workload.isCohortNamed() ? 0 : StoredRecord.bytes(workload.idLength(), receipt.length);
  }

  private BlockSnapshot snapshot() {
    return workload.downlink().isPresent() ? new BlockSnapshot(LATE, NOW) : null;
  }

  /** With the terms that the job adds to most plans. */
  private TrainingSettings training() {
    TrainingSettings training =
        PlanExtras.withAdaptiveGrid(
            config.training(), FixedPointGrid.productBits(workload.drawn()));
    return workload
        .downlink()
        .map(downlink -> PlanExtras.withDownlink(training, downlink.encoding().preset()))
        .orElse(training);
  }

  private Plan plan() {
    List<Integer> trained = workload.trained();
    return new Plan(
        IDENTITY,
        IDENTITY,
        LATE,
        workload.isCohortNamed() ? cohort() : List.of(),
        new Assignment(trained, workload.held(), 1, 0, 0, config.cohort().requiredMemoryBytes(1)),
        IDENTITY,
        config.round().deadline().toMillis(),
        training(),
        config.encoding(),
        trained.stream().map(b -> new BlockGrid(b, 16, -20)).toList(),
        config.round().maxSamples(),
        workload.isCohortNamed() ? null : new Draw(IDENTITY, Draw.Share.EQUAL, SAMPLES),
        0,
        null);
  }

  /** The report of a completed round. */
  long report() {
    long payload = workload.mostPayload();
    long records = LATE * workload.drawn();
    Ledger ledger = new Ledger(records, records, 0, 0, 0, 0, 0, 0);
    Instant now = Instant.ofEpochMilli(NOW);
    List<Contribution> contributions =
        cohort().stream()
            .limit(workload.folded())
            .map(id -> new Contribution(id, null, 0, SAMPLES, 1, 1, List.of(), payload, METRICS))
            .toList();
    byte[] report =
        JsonRecords.encode(
            new RoundReport(
                config.federation(),
                1,
                LATE,
                1,
                RoundOutcome.COMPLETED,
                LATE,
                "",
                new PlanSummary(IDENTITY, 0, 0, workload.trained()),
                new Cohort(
                    workload.clients(),
                    config.round().quorum(),
                    CohortLimits.reportable(cohort()),
                    0),
                new Timing(now, now, now, now, now),
                new Traffic(
                    payload * workload.drawn(),
                    payload * workload.folded(),
                    payload * workload.folded()),
                METRICS,
                JsonRecords.size(contributions) <= CohortLimits.CONTRIBUTION_BYTES
                    ? contributions
                    : List.of(),
                Mixing.MEAN,
                MEASURED,
                config.schedule().freeze() == null
                    ? null
                    : new StageMovement(MEASURED, MEASURED, false),
                null,
                ledger,
                ledger,
                null,
                deliveries(now),
                aggregation(),
                RoundSettings.of(plan(), null),
                Map.of()));
    return StoredRecord.bytes(ROUND_DIGITS, report.length);
  }

  private Deliveries deliveries(Instant deadline) {
    List<String> cohort = cohort();
    return DeliveryCount.ofCompletedRound(
        cohort.subList(0, workload.folded()),
        cohort.subList(workload.folded(), cohort.size()),
        deadline);
  }

  private AggregationSummary aggregation() {
    return RoundReporter.aggregation(config.policy(), List.of());
  }

  private List<String> cohort() {
    return IntStream.range(0, workload.drawn()).mapToObj(this::clientId).toList();
  }

  /** Of the wanted length, zeros in front; where that is too short they are not unique. */
  private String clientId(int number) {
    String padded = "0".repeat(workload.idLength()) + number;
    return padded.substring(padded.length() - workload.idLength());
  }
}
