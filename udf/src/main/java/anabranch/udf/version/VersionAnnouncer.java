// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.version;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.avro.Records;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.ClientReceipt;
import anabranch.protocol.message.ControlRecord;
import anabranch.protocol.message.Receipt;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.StageDecision;
import anabranch.protocol.message.StageMovement;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.PendingAnnouncement;
import anabranch.udf.message.Sealed;
import anabranch.udf.stage.freezing.FreezeCriterion;
import anabranch.udf.stage.freezing.Movement;
import anabranch.udf.stage.freezing.StageHistory;
import anabranch.udf.state.Places;
import anabranch.udf.state.Places.Entries;
import anabranch.udf.state.Places.Value;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Announces a version once every segment of it has left its aggregator: fills the digests into the
 * draft and sends announcement, round report and what follows for the stage together. Drafts leave
 * in their sequence.
 */
public final class VersionAnnouncer {

  private final ModelManifest manifest;
  private final FreezeCriterion freeze;

  /** By sequence; an entry is removed when it is announced. */
  private final Entries<Long, PendingAnnouncement> drafts;

  /** By sequence and segment, see {@link #slot}; an entry is removed when it is announced. */
  private final Entries<Long, Sealed> sealed;

  /** Number of entries in {@link #sealed} by sequence, removed with them. */
  private final Entries<Long, Integer> sealedCounts;

  /** Digest of each block's newest version; never removed. */
  private final Entries<Integer, Digest> digests;

  /** How the stage has gone that is trained; forgotten when no stage ends by its movement. */
  private final Value<StageHistory> course;

  private final CommitProofs proofs;
  private final Elections elections;
  private final Peaks peaks;
  private final PublishedDirections directions;

  /** What {@link #first} found, so that not every sealed segment reads all drafts anew. */
  private PendingAnnouncement first;

  /**
   * @param freeze when a stage has settled, or null if none ends by its movement
   */
  public VersionAnnouncer(ModelManifest manifest, FreezeCriterion freeze, Places places) {
    this.manifest = manifest;
    this.freeze = freeze;
    drafts = places.entries("drafts", Long.class, PendingAnnouncement.class);
    sealed = places.entries("sealed", Long.class, Sealed.class);
    sealedCounts = places.entries("sealedCounts", Long.class, Integer.class);
    digests = places.entries("digests", Integer.class, Digest.class);
    course = places.value("course", StageHistory.class);
    elections = new Elections(manifest, places.entries("elections", Integer.class, Bytes.class));
    peaks = new Peaks(manifest, places.entries("peaks", Integer.class, Long.class));
    directions = new PublishedDirections(places.entries("directions", Integer.class, String.class));
    proofs = new CommitProofs(places.entries("transactions", Long.class, Integer.class));
  }

  /**
   * @param now in milliseconds since 1970
   * @throws ModelMissingException if a version that was rebuilt is not the one that was announced
   */
  public void receive(PendingAnnouncement draft, long now, Consumer<OutputRecord> out) {
    drafts.put(draft.announcement().sequence(), draft);
    announceWhatIsReady(now, out);
  }

  /** The same for the word that a segment is out. */
  public void receive(Sealed segment, long now, Consumer<OutputRecord> out) {
    sealed.put(slot(segment.sequence(), segment.segment()), segment);
    sealedCounts.put(segment.sequence(), count(segment.sequence()) + 1);
    announceWhatIsReady(now, out);
    if (count(segment.sequence()) > 0) {
      proofs.partIsOut(segment.sequence(), now, out);
    }
  }

  /** What is sent from now on is in the next transaction. */
  public void beginTransaction() {
    proofs.beginTransaction();
  }

  private int count(long sequence) {
    Integer count = sealedCounts.get(sequence);
    return count == null ? 0 : count;
  }

  /** Segments need not keep step: one may be out with the next version before another with this. */
  private long slot(long sequence, int segment) {
    return sequence * manifest.segments().size() + segment;
  }

  private void announceWhatIsReady(long now, Consumer<OutputRecord> out) {
    PendingAnnouncement draft = first();
    while (draft != null && count(draft.announcement().sequence()) == segmentsOf(draft.awaited())) {
      announce(draft, now, out);
      drafts.remove(draft.announcement().sequence());
      first = null;
      draft = first();
    }
  }

  /** The waiting draft of the lowest sequence, or null; drafts come in sequence. */
  private PendingAnnouncement first() {
    if (first == null) {
      for (PendingAnnouncement draft : drafts.values()) {
        if (first == null || draft.announcement().sequence() < first.announcement().sequence()) {
          first = draft;
        }
      }
    }
    return first;
  }

  private int segmentsOf(List<Integer> blocks) {
    return blocks.stream().mapToInt(block -> manifest.segmentsOf(block).size()).sum();
  }

  private void announce(PendingAnnouncement draft, long now, Consumer<OutputRecord> out) {
    long sequence = draft.announcement().sequence();
    double squaredChange = 0;
    Movement moved = null;
    int spoiled = 0;
    long clamped = 0;
    Set<String> growing = new LinkedHashSet<>();
    Set<String> saturated = new LinkedHashSet<>();
    boolean limited = false;
    for (int block : draft.awaited()) {
      List<Sealed> parts = new ArrayList<>();
      for (Segment segment : manifest.segmentsOf(block)) {
        Sealed part = sealed.get(slot(sequence, segment.index()));
        sealed.remove(slot(sequence, segment.index()));
        parts.add(part);
        elections.record(part);
        peaks.record(part);
        clamped += part.extent() == null ? 0 : part.extent().clamped();
        spoiled += part.spoiled() ? 1 : 0;
        if (part.residualGrew()) {
          growing.add(manifest.blocks().get(block).name());
        }
        if (part.saturated()) {
          saturated.add(manifest.blocks().get(block).name());
        }
        limited |= part.limited();
        squaredChange += part.squaredChange();
        if (part.movement() != null) {
          moved = moved == null ? part.movement() : moved.plus(part.movement());
        }
      }
      directions.record(block, parts);
      Digest digest = Digest.ofBlock(parts.stream().map(Sealed::digest).toList());
      if (draft.rebuilt().contains(block)) {
        requireAnnounced(draft.announcement().blocks().get(block), digest);
      }
      digests.put(block, digest);
    }
    sealedCounts.remove(sequence);
    Announcement announcement =
        directions.complete(
            peaks.complete(
                elections.complete(
                    draft.announcement().withBlocks(complete(draft.announcement())))));
    if (announcement.receipts() != null && announcement.receipts().apart()) {
      tellClients(announcement.receipts(), now, out);
      announcement = announcement.withReceipts(announcement.receipts().announced());
    }
    out.accept(
        new OutputRecord(
            Topic.PLANS,
            0,
            announcement.ringKey().getBytes(StandardCharsets.UTF_8),
            Records.encode(announcement),
            now,
            /* awaited= */ true,
            draft.notices().isEmpty() ? null : JsonRecords.encodeNotices(draft.notices()),
            JsonRecords.encode(announcement.status())));
    if (!draft.awaited().isEmpty() || sequence == 1) {
      VersionRing.index(announcement, manifest.ring(), now, out);
    }
    proofs.announced(sequence, now, out);
    if (draft.report() != null) {
      StageMovement movement = judge(draft.report(), moved);
      Double deltaNorm =
          draft.report().outcome() == RoundOutcome.COMPLETED && manifest.encryption() == null
              ? Math.sqrt(squaredChange)
              : null;
      String lost =
          spoiled == 0
              ? ""
              : spoiled + " segments stay as they were: a mask was wrong, or a record is gone";
      RoundReport report =
          draft
              .report()
              .announced(
                  Instant.ofEpochMilli(now),
                  deltaNorm,
                  movement,
                  GrowingResiduals.addTo(
                      note(draft.report(), lost, saturated, limited, clamped), growing))
              .withWarning(RoundReport.LOST_SEGMENTS, lost);
      out.accept(
          new OutputRecord(
              Topic.ROUNDS,
              0,
              Long.toString(report.round()).getBytes(StandardCharsets.UTF_8),
              JsonRecords.encode(report),
              now));
      if (movement != null) {
        out.accept(new OutputRecord(Topic.CONTROL, 0, null, decision(report), now));
      }
    }
  }

  private static String note(
      RoundReport report, String lost, Set<String> saturated, boolean limited, long clamped) {
    return Stream.of(
            report.note(),
            lost,
            PublishedDirections.note(saturated),
            limited ? PublishedDirections.LIMITED : "",
            Peaks.note(clamped))
        .filter(text -> !text.isEmpty())
        .collect(Collectors.joining("; "));
  }

  /** Gives each client its receipt under its own key. */
  private static void tellClients(RoundReceipts round, long now, Consumer<OutputRecord> out) {
    for (Receipt receipt : round.receipts()) {
      out.accept(
          new OutputRecord(
              Topic.RECEIPTS,
              OutputRecord.ANY_PARTITION,
              receipt.clientId().getBytes(StandardCharsets.UTF_8),
              Records.encode(new ClientReceipt(round.planId(), round.round(), receipt.outcome())),
              now));
    }
  }

  /** What follows for the stage of a round, or null if nothing can. */
  private StageMovement judge(RoundReport report, Movement moved) {
    if (freeze == null) {
      if (course.get() != null) {
        course.put(null);
      }
      return null;
    }
    if (report.outcome() != RoundOutcome.COMPLETED) {
      return null;
    }
    StageHistory next =
        freeze.next(course.get(), report.stage(), moved == null ? Movement.NONE : moved);
    course.put(next);
    return freeze.judge(next);
  }

  private static byte[] decision(RoundReport report) {
    return Records.encode(
        new ControlRecord(
            new StageDecision(
                report.federation(),
                report.incarnation(),
                report.round(),
                report.modelVersion(),
                report.stage(),
                report.movement())));
  }

  private void requireAnnounced(BlockVersion block, Digest digest) {
    if (!digest.equals(block.digest())) {
      throw new ModelMissingException(
          ("block '%s' version %d, rebuilt from version %d and the deltas topic,"
                  + " has the digest %s and was announced with %s: the topics are damaged. Start"
                  + " from a savepoint or a checkpoint, which do not need them")
              .formatted(
                  manifest.blocks().get(block.block()).name(),
                  block.version(),
                  block.newestWhole().version(),
                  digest,
                  block.digest()));
    }
  }

  /** The blocks with the digests that were made here; others keep those of the draft. */
  private List<BlockVersion> complete(Announcement announcement) {
    List<BlockVersion> blocks = new ArrayList<>();
    for (BlockVersion block : announcement.blocks()) {
      Digest digest = digests.get(block.block());
      blocks.add(digest == null ? block : block.withDigest(digest));
    }
    return blocks;
  }
}
