// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.InnovationTerms;
import anabranch.protocol.message.Ledger;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.message.RunStart;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.message.Fields;
import anabranch.udf.message.Layout;
import anabranch.udf.message.OrderBook;
import anabranch.udf.round.ledger.ClosedPlans;
import anabranch.udf.round.ledger.EarlyUpdates;
import anabranch.udf.round.ledger.LedgerBook;
import anabranch.udf.round.ledger.ReceivedBytes;
import anabranch.udf.round.ledger.SiteNotices;
import anabranch.udf.round.registry.ClientRegistry;
import anabranch.udf.round.section.StateSections;
import anabranch.udf.round.update.RecentPulls;
import anabranch.udf.stage.StageProgress;
import anabranch.udf.state.Places;
import anabranch.udf.state.Places.Entries;
import anabranch.udf.version.CommitWatch;
import anabranch.udf.version.ModelLoad;
import anabranch.udf.version.Versions;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * All that the coordinator knows. It lives on the heap as plain objects. At each snapshot it is
 * written as one piece, a few kilobytes and what is known of the open round's updates; but of the
 * registry of clients, which may have millions, only what has changed.
 */
public final class CoordinatorState {

  private static final int FORMAT = 5;

  /** Format 5 is this format followed by named sections. */
  private static final int WITHOUT_SECTIONS = 4;

  /** What the coordinator is doing. */
  enum Phase {
    /** Gathering the newest version from the model topic. */
    LOADING,
    /** No plan is open: too few clients, or a pause after a failure. */
    WAITING,
    /** A plan is open. */
    OPEN,
    /** The plan is closed, and its updates are compared with each other. */
    SELECTING,
    /** The plan is closed, and openers are asked for the masks of its sum. */
    UNMASKING,
    /**
     * Too many failures in a row: the next round opens after the longest backoff, as soon as enough
     * clients are there, or at once when one comes with a new session.
     */
    PAUSED,
    /** The configured number of rounds is done. */
    FINISHED
  }

  /** Whether it was read from a release with other defaults; not stored. */
  boolean upgraded;

  /** Whose state it is; empty until a coordinator has it. */
  String federation = "";

  Phase phase = Phase.LOADING;
  int incarnation;
  long sequence;
  long modelVersion;

  /** Updates that have gone into the model since the incarnation began. */
  long updates;

  long round;

  /** SHA-256 of the manifest record; of zeros if an earlier release wrote the state. */
  Digest manifest;

  StageProgress stages = new StageProgress();
  long lastPlanId;
  List<BlockVersion> blocks;
  CommitWatch commits;
  ClientRegistry registry = new ClientRegistry();
  OrderBook orders;
  ModelLoad load;
  OpenRound open;

  /** Of the updates of the open round, while they are compared; else null. */
  UpdateComparison comparison;

  /** Of the open round, while openers are asked; else null. */
  Unmasking unmasking;

  Releases releases = new Releases();
  JobNoise noise = new JobNoise();

  /**
   * Why no round can follow though the limit of rounds is not reached, or empty; for show alone.
   */
  String exhausted = "";

  EarlierRounds earlier = new EarlierRounds();
  EarlyUpdates early = new EarlyUpdates();
  ClosedPlans closed = new ClosedPlans();
  LedgerBook ledger = new LedgerBook();
  Ledger reported = Ledger.EMPTY;
  TreeMap<String, Long> admitted = new TreeMap<>();
  ReceivedBytes traffic = new ReceivedBytes();
  int failuresInRow;

  /** Why the first round cannot open although enough clients are there; for display only. */
  String whyNoRound = "";

  /** Of the newest updates, where versions are made of few. */
  RecentPulls pulls = new RecentPulls();

  /** Share of their usual training that the clients of the next round do. */
  double work = 1;

  /** What the clients of the next round are told, if they send innovations alone; else null. */
  InnovationTerms innovation;

  final MethodEpoch epoch = new MethodEpoch();

  /** New state is added as a section, so that stored state stays readable. */
  private final StateSections sections = new StateSections();

  final RollbackCount rollbacks = sections.add(new RollbackCount());

  final RoundGrids grids = sections.add(new RoundGrids());
  private final RunIdentity run = sections.add(new RunIdentity());

  final SiteNotices notices = sections.add(new SiteNotices());

  final RetryWindow retries = sections.add(new RetryWindow(() -> open));

  final RunControl control = new RunControl(rollbacks);

  /** How many times the cohort is doubled, since clients of failed rounds did not answer. */
  int doublings;

  /** Time from the opening to the close of the newest round, in milliseconds; for show alone. */
  long lastRoundMillis;

  /** Of the round that was closed last, or null; they are announced again with its version. */
  RoundReceipts newestReceipts;

  /**
   * What the clients of the newest completed round reported, averaged by weight; for show alone.
   */
  Map<String, Double> newestMetrics = Map.of();

  /** Eligible clients when a plan was last tried to open; for show alone. */
  int newestEligible;

  /** The plan that was opened last, or null; for show alone. */
  Plan newestPlan;

  /** No plan opens before this time. */
  long backoffUntil;

  /** If no plan can be opened by this time, the round has failed for want of clients. */
  long waitUntil;

  /** When the snapshot was taken that this state came from, 0 for a start without state. */
  long snapshotAt;

  /** The plan that was open at the start without state, whose round is to be reported; or null. */
  Announcement abandoned;

  final UnmaskingSupport unmaskingSupport = sections.add(new UnmaskingSupport());

  private CoordinatorState() {}

  /**
   * The state of a job that starts without any: it gathers the newest announced version.
   *
   * @param manifest of the model
   * @param heads the newest announcements, at least one, newest first
   * @param now in milliseconds since 1970
   */
  public static CoordinatorState fresh(ModelManifest manifest, List<Announcement> heads, long now) {
    CoordinatorState state = loading(manifest, heads, now);
    state.grids.startFresh();
    return state;
  }

  /**
   * The state of a federation that was migrated from an older release. It loads the model from the
   * topics like a job without state, but keeps its stage progress, version numbers and fixed grid.
   */
  public static CoordinatorState migrated(
      ModelManifest manifest, List<Announcement> heads, StageProgress stages, long now) {
    CoordinatorState state = loading(manifest, heads, now);
    state.federation = heads.get(0).federation();
    state.manifest = heads.get(0).manifest();
    state.blocks = heads.get(0).blocks();
    state.stages = stages;
    return state;
  }

  private static CoordinatorState loading(
      ModelManifest manifest, List<Announcement> heads, long now) {
    CoordinatorState state = new CoordinatorState();
    state.orders = new OrderBook(manifest.segments().size());
    state.load = new ModelLoad(manifest, heads);
    state.unmaskingSupport.assumeWideBuffers();
    state.beginIncarnation(heads, manifest.ring());
    state.modelVersion = heads.get(0).modelVersion();
    state.waitUntil = now;
    return state;
  }

  /**
   * Goes on behind everything that an earlier job announced or may have published since.
   *
   * @param heads the newest announcements, newest first
   */
  private void beginIncarnation(List<Announcement> heads, int ring) {
    Announcement head = heads.get(0);
    incarnation = head.incarnation() + 1;
    sequence = head.sequence();
    commits = new CommitWatch(head.blocks().size(), sequence);
    // Behind the announcement of "model init" alone no job can have published anything.
    boolean neverRun = head.sequence() == 0;
    blocks =
        head.blocks().stream()
            .map(b -> neverRun ? b : b.withIssued(Versions.after(b, ring)))
            .toList();
    for (int oldestFirst = heads.size() - 1; oldestFirst >= 0; oldestFirst--) {
      Announcement announcement = heads.get(oldestFirst);
      if (announcement.receipts() != null) {
        endPlan(announcement.receipts().planId(), announcement.receipts().round());
      }
      if (announcement.plan() != null) {
        endPlan(announcement.plan().planId(), announcement.plan().round());
      }
    }
    releases.inherit(round);
    control.inherit(head);
    rollbacks.inherit(head);
    if (head.plan() != null) {
      lastPlanId = head.plan().planId();
      abandoned = head;
    } else if (head.receipts() != null) {
      lastPlanId = head.receipts().planId();
    }
  }

  private void endPlan(long planId, long planRound) {
    round = Math.max(round, planRound);
    closed.add(planId, planRound, false);
  }

  /** Whether a round is open that ends before its deadline. */
  boolean isRoundDue(FederationPolicy policy) {
    return open != null && open.isDue(policy, doublings, earlier.clients());
  }

  /** Whether skips and rejections have put the open round's quorum out of reach. */
  boolean isRoundLost(FederationPolicy policy) {
    return open != null
        && notices.hasRefusal()
        && open.cannotReachQuorum(policy.round(), earlier.clients());
  }

  /** Whether this is the state of a model of as many segments. */
  public boolean fits(ModelManifest manifest) {
    return orders.segments() == manifest.segments().size();
  }

  /**
   * Whether the topics hold the run that this state belongs to, and not a new federation with the
   * same name.
   *
   * @param heads the newest announcements, newest first; none if their topic was re-created
   */
  public boolean belongsTo(RunStart start, List<Announcement> heads) {
    return heads.isEmpty() || run.continuesWith(start, blocks, heads);
  }

  /** Records that this state belongs to the run with this start. */
  public void enterRun(RunStart start) {
    run.enter(start);
  }

  /** Whether an announcement is newer than this state, or of a job that began after it. */
  public boolean isBehind(Announcement head) {
    return head.sequence() > sequence || head.incarnation() > incarnation;
  }

  public String federation() {
    return federation;
  }

  public int incarnation() {
    return incarnation;
  }

  /** SHA-256 of the manifest record; of zeros if an earlier release wrote the state. */
  public Digest manifest() {
    return manifest;
  }

  public long modelVersion() {
    return modelVersion;
  }

  /** The number of the open round, or else of the newest one. */
  public long round() {
    return round;
  }

  public long sequence() {
    return sequence;
  }

  /**
   * Makes a state that is older than the topic's head the newest: a new incarnation whose versions
   * lie behind all that were announced, with the old values.
   *
   * @param heads the newest announcements, newest first
   */
  void rewind(List<Announcement> heads, int ring) {
    List<BlockVersion> own = blocks;
    beginIncarnation(heads, ring);
    blocks =
        blocks.stream()
            .map(b -> Versions.bumped(b, own.get(b.block()).digest(), ring, b.publishedAt()))
            .sorted(Comparator.comparingInt(BlockVersion::block))
            .toList();
    open = null;
    comparison = null;
    innovation = null;
    rollbacks.increment();
    epoch.end();
    stages.expectNoDecision(modelVersion);
    newestReceipts = null;
    ledger = new LedgerBook();
    reported = Ledger.EMPTY;
    traffic = new ReceivedBytes();
    admitted = new TreeMap<>();
    failuresInRow = 0;
  }

  /** Where the registry of clients lies, in parts that are written by themselves. */
  public static Entries<Integer, Bytes> clients(Places places) {
    return places.entries("clients", Integer.class, Bytes.class);
  }

  /** Writes of the registry what has changed since it was written or read. */
  public void writeClients(Entries<Integer, Bytes> clients) throws IOException {
    registry.write(clients);
  }

  /**
   * Completes a state that was {@link #read}, before it goes on.
   *
   * @throws IOException if a newer release wrote the clients
   */
  public void readClients(Entries<Integer, Bytes> clients) throws IOException {
    registry.read(clients);
    if (open != null) {
      open.reckonWithAll(registry);
    }
  }

  /** Writes everything but the registry of clients, with the time of the snapshot. */
  public byte[] write(long now) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DataOutputStream out = new DataOutputStream(bytes);
    out.writeInt(FORMAT);
    out.writeLong(now);
    out.writeByte(phase.ordinal());
    out.writeInt(failuresInRow);
    out.writeLong(backoffUntil);
    out.writeLong(waitUntil);
    out.writeLong(updates);
    out.writeLong(round);
    out.writeLong(lastPlanId);
    Fields.writeArray(
        Records.encode(Announcements.snapshot(this, open == null ? null : open.plan())), out);
    out.writeBoolean(newestReceipts != null);
    if (newestReceipts != null) {
      Layout.of(RoundReceipts.class).write(newestReceipts, out);
    }
    orders.write(out);
    closed.write(out);
    earlier.write(out);
    ledger.write(out);
    traffic.write(out);
    Layout.of(Ledger.class).write(reported, out);
    out.writeInt(admitted.size());
    for (Map.Entry<String, Long> entry : admitted.entrySet()) {
      out.writeUTF(entry.getKey());
      out.writeLong(entry.getValue());
    }
    out.writeBoolean(load != null);
    if (load != null) {
      load.write(out);
    }
    if (open != null) {
      open.write(out);
    }
    out.writeBoolean(comparison != null);
    if (comparison != null) {
      comparison.write(out);
    }
    out.writeBoolean(abandoned != null);
    if (abandoned != null) {
      Fields.writeArray(Records.encode(abandoned), out);
    }
    stages.write(out);
    commits.write(out);
    out.writeByte(doublings);
    early.write(out);
    pulls.write(out);
    out.writeDouble(work);
    epoch.write(out);
    control.write(out);
    out.writeBoolean(innovation != null);
    if (innovation != null) {
      Layout.of(InnovationTerms.class).write(innovation, out);
    }
    releases.write(out);
    noise.write(out);
    out.writeBoolean(unmasking != null);
    if (unmasking != null) {
      unmasking.write(out);
    }
    sections.write(out);
    return bytes.toByteArray();
  }

  /**
   * Reads all but the registry of clients.
   *
   * @throws IOException if a newer release wrote the bytes
   */
  public static CoordinatorState read(ModelManifest manifest, byte[] bytes) throws IOException {
    DataInputStream in = new DataInputStream(new ByteArrayInputStream(bytes));
    int format = in.readInt();
    if (format < WITHOUT_SECTIONS || format > FORMAT) {
      throw new IOException(
          "coordinator state of format %d, this release reads %d to %d: use the release that wrote it"
              .formatted(format, WITHOUT_SECTIONS, FORMAT));
    }
    CoordinatorState state = new CoordinatorState();
    state.snapshotAt = in.readLong();
    state.phase = Phase.values()[in.readByte()];
    state.failuresInRow = in.readInt();
    state.backoffUntil = in.readLong();
    state.waitUntil = in.readLong();
    state.updates = in.readLong();
    state.round = in.readLong();
    state.lastPlanId = in.readLong();
    Announcement snapshot = Records.decodeAnnouncement(Fields.readArray(in));
    state.federation = snapshot.federation();
    state.incarnation = snapshot.incarnation();
    state.sequence = snapshot.sequence();
    state.modelVersion = snapshot.modelVersion();
    state.manifest = snapshot.manifest();
    state.blocks = new ArrayList<>(snapshot.blocks());
    if (in.readBoolean()) {
      state.newestReceipts = Layout.of(RoundReceipts.class).read(in);
    }
    state.orders = OrderBook.read(in);
    if (!state.fits(manifest)) {
      // The rest cannot be read with another model's manifest, and callers refuse such state.
      return state;
    }
    state.closed = ClosedPlans.read(in);
    state.earlier = EarlierRounds.read(manifest, in);
    state.ledger = LedgerBook.read(in);
    state.traffic = ReceivedBytes.read(in);
    state.reported = Layout.of(Ledger.class).read(in);
    int admitted = in.readInt();
    for (int i = 0; i < admitted; i++) {
      state.admitted.put(in.readUTF(), in.readLong());
    }
    if (in.readBoolean()) {
      state.load = ModelLoad.read(manifest, in);
    }
    if (snapshot.plan() != null) {
      state.newestPlan = snapshot.plan();
      state.open = OpenRound.read(snapshot.plan(), manifest, in);
    }
    state.comparison = in.readBoolean() ? UpdateComparison.read(in) : null;
    if (in.readBoolean()) {
      state.abandoned = Records.decodeAnnouncement(Fields.readArray(in));
    }
    state.stages = StageProgress.read(in);
    state.commits = CommitWatch.read(in);
    state.doublings = in.readByte();
    state.early = EarlyUpdates.read(in);
    state.pulls = RecentPulls.read(in);
    state.work = in.readDouble();
    state.epoch.read(in);
    state.control.read(in);
    state.innovation = in.readBoolean() ? Layout.of(InnovationTerms.class).read(in) : null;
    state.releases = Releases.read(in);
    state.noise = JobNoise.read(in);
    state.unmasking = in.readBoolean() ? Unmasking.read(state.open, in) : null;
    state.upgraded = format == WITHOUT_SECTIONS;
    if (format > WITHOUT_SECTIONS) {
      state.sections.read(in);
    }
    return state;
  }
}
