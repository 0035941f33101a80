// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.avro.Records;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientReceipt;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.RejectedRecord;
import anabranch.protocol.message.RoundProgress;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.PendingAnnouncement;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.type.MessageType;
import anabranch.udf.roster.Roster;
import anabranch.udf.round.ChangedDefaults;
import anabranch.udf.round.Coordinator;
import anabranch.udf.round.CoordinatorGauges;
import anabranch.udf.round.CoordinatorState;
import anabranch.udf.round.FederationPolicy;
import anabranch.udf.round.RoundReporter;
import anabranch.udf.similarity.Nd4jCheck;
import anabranch.udf.state.Places;
import anabranch.udf.state.Places.Entries;
import anabranch.udf.status.RoundStatus;
import anabranch.udf.version.ModelMissingException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.api.common.state.ListState;
import org.apache.flink.api.common.state.ListStateDescriptor;
import org.apache.flink.metrics.Gauge;
import org.apache.flink.metrics.MetricGroup;
import org.apache.flink.runtime.execution.SuppressRestartsException;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.functions.KeyedProcessFunction;
import org.apache.flink.util.Collector;
import org.apache.flink.util.FlinkRuntimeException;
import org.apache.flink.util.OutputTag;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the {@link Coordinator} in Flink: one key, one subtask, processing-time timers. Its state
 * lives on the heap. A snapshot writes it as one piece of operator state, small as it is, and the
 * clients, which may be millions, as keyed state: Flink copies none of it as long as it stays, and
 * on RocksDB with incremental checkpoints writes only what has changed.
 *
 * <p>Main output: orders. Side outputs: drafts of announcements, and what is told of single
 * records: why they were rejected, or that they came too late.
 */
public final class CoordinateFunction extends KeyedProcessFunction<Integer, RecordHeader, Order>
    implements CheckpointedFunction, CheckpointListener {

  public static final OutputTag<PendingAnnouncement> DRAFTS =
      new OutputTag<>("drafts", MessageType.DRAFT);
  public static final OutputTag<OutputRecord> REJECTED =
      new OutputTag<>("rejected", MessageType.PUBLICATION);

  /**
   * A timer is never further away than this. What a restore owes (a limit that was raised) needs a
   * key context, and perhaps no client will ever send.
   */
  private static final long PULSE_MILLIS = 10_000;

  private static final Logger LOG = LoggerFactory.getLogger(CoordinateFunction.class);

  private final ModelManifest manifest;
  private final FederationPolicy policy;
  private final FederationLease lease;
  private final long undone;
  private final long losable;

  private transient FederationLease.Held held;

  /**
   * The newest announcements, newest first, as they stood when the lease was taken; none if their
   * topic was made anew.
   */
  private transient List<Announcement> heads;

  private transient ListState<byte[]> stored;
  private transient Entries<Integer, Bytes> clients;
  private transient Roster roster;
  private transient boolean begun;
  private transient boolean clientsRead;

  /** Whether the restored state takes over topics that were created anew. */
  private transient boolean takesOverTopics;

  private transient CoordinatorState restored;
  private transient Coordinator coordinator;
  private transient Map<String, Supplier<Number>> gauges;
  private transient RoundStatus status;
  private transient ContextOutput output;
  private transient long registeredWake;
  private transient ProgressSchedule progress;

  /** Sequence number of the newest announcement by the checkpoint that holds it. */
  private transient TreeMap<Long, Long> announced;

  /**
   * @param lease of the federation
   * @param undone sequence number up to which announcements may be newer than a restored state,
   *     which then goes on under a new incarnation; -1 if none may
   */
  public CoordinateFunction(
      ModelManifest manifest, FederationPolicy policy, FederationLease lease, long undone) {
    this(manifest, policy, lease, undone, -1);
  }

  /**
   * The same with permission to lose rounds.
   *
   * @param losable sequence number up to which a start without state may lose the rounds of
   *     announcements that cannot be rebuilt; -1 if it may lose none
   */
  public CoordinateFunction(
      ModelManifest manifest,
      FederationPolicy policy,
      FederationLease lease,
      long undone,
      long losable) {
    this.losable = losable;
    this.manifest = manifest;
    this.policy = policy;
    this.lease = lease;
    this.undone = undone;
  }

  @Override
  public void initializeState(FunctionInitializationContext context) throws Exception {
    stored =
        context
            .getOperatorStateStore()
            .getListState(
                new ListStateDescriptor<>("coordinator", FlinkPlaces.checked(byte[].class)));
    for (byte[] bytes : stored.get()) {
      try {
        restored = CoordinatorState.read(manifest, bytes);
      } catch (IOException | RuntimeException e) {
        throw StateFailures.refusal(e);
      }
    }
    if (restored != null && !restored.federation().equals(policy.federation())) {
      // Its sources would read on in the other's topics, and its model be published in these.
      throw new SuppressRestartsException(
          new IllegalStateException(
              ("the savepoint belongs to federation '%s', not to '%s': use a savepoint of"
                      + " this federation, or start without one")
                  .formatted(restored.federation(), policy.federation())));
    }
    if (restored != null && !restored.fits(manifest)) {
      throw new SuppressRestartsException(
          new ForeignStateException(
              "the savepoint holds a different model than the topics of '%s': start without it"
                  .formatted(policy.federation())));
    }
    take();
    requireSameRun();
    requireNewest(heads);
  }

  /**
   * Refuses the state of another federation with the same name. The exception is recovery from the
   * loss of all topics: a rewind onto topics of the same model on which no job has run.
   */
  private void requireSameRun() {
    if (restored == null || restored.belongsTo(held.runStart(), heads)) {
      return;
    }
    boolean unused =
        heads.get(0).sequence() == 0 && heads.get(0).manifest().equals(restored.manifest());
    takesOverTopics = unused && undone == 0;
    if (!takesOverTopics) {
      throw new SuppressRestartsException(
          new ForeignStateException(
              ("the state (model version %d) belongs to another federation named '%s': the model on the"
                      + " topics was initialized separately, at %s. Start without the savepoint%s")
                  .formatted(
                      restored.modelVersion(),
                      policy.federation(),
                      Instant.ofEpochMilli(held.runStart().at()),
                      unused
                          ? ", or with --rewind to resume the earlier federation on these topics if its"
                              + " own were lost"
                          : "")));
    }
  }

  private void take() throws FederationTakenException {
    try {
      held = lease.take(getRuntimeContext().getJobInfo().getJobId().toString());
      heads = held.heads();
    } catch (FederationTakenException e) {
      if (restored == null && getRuntimeContext().getTaskInfo().getAttemptNumber() == 0) {
        // It was never needed.
        throw new SuppressRestartsException(e);
      }
      // Whoever is in the group, it is for good only if another job has gone on from here.
      requireNewest(lease.heads());
      throw e;
    }
    if (restored == null && heads.isEmpty()) {
      throw new SuppressRestartsException(
          new IllegalStateException(
              ("the plans topic of '%s' has no announcement, so the newest model is"
                      + " unknown: start from a savepoint or a checkpoint")
                  .formatted(policy.federation())));
    }
  }

  /**
   * @throws SuppressRestartsException if there is a state, and another job has gone on since. A
   *     rewind may undo what stood there when it was asked for, and no more if this job comes back
   *     later
   */
  private void requireNewest(List<Announcement> newest) {
    if (!isBehind(newest) || newest.get(0).sequence() <= undone) {
      return;
    }
    Announcement head = newest.get(0);
    throw new SuppressRestartsException(
        new IllegalStateException(
            ("the state is older than the topic: it has announcement %d (model"
                    + " version %d, incarnation %d), %s has %d (model version %d, incarnation"
                    + " %d). Start from a newer savepoint, or with --rewind to resume from"
                    + " this state under a new incarnation")
                .formatted(
                    restored.sequence(),
                    restored.modelVersion(),
                    restored.incarnation(),
                    policy.federation(),
                    head.sequence(),
                    head.modelVersion(),
                    head.incarnation())));
  }

  private boolean isBehind(List<Announcement> newest) {
    return restored != null && !newest.isEmpty() && restored.isBehind(newest.get(0));
  }

  /** Ends the job once somebody waits for the federation and all that was announced is readable. */
  private void handOverIfAsked() {
    Optional<String> successor = held.successor();
    coordinator.retire(successor.isPresent());
    if (coordinator.hasRetired()) {
      throw new SuppressRestartsException(
          new FederationTakenException(
              "federation '%s' was handed over to %s, after announcement %d"
                  .formatted(
                      policy.federation(),
                      successor.orElseThrow(),
                      coordinator.state().sequence())));
    }
  }

  @Override
  public void close() {
    if (held != null) {
      held.close();
    }
  }

  @Override
  public void open(OpenContext context) {
    output = new ContextOutput();
    Places places = new FlinkPlaces(getRuntimeContext());
    clients = CoordinatorState.clients(places);
    roster = new Roster(places, output::refuse);
    begun = false;
    registeredWake = Long.MAX_VALUE;
    progress = new ProgressSchedule();
    announced = new TreeMap<>();
    // Not of the manifest as this release would write it: the record may be of an older schema.
    Digest manifestDigest = heads.isEmpty() ? restored.manifest() : heads.get(0).manifest();
    long now = System.currentTimeMillis();
    CoordinatorState state =
        restored != null ? restored : CoordinatorState.fresh(manifest, heads, now);
    try {
      policy.needsNd4j().ifPresent(Nd4jCheck::require);
      coordinator = new Coordinator(manifest, manifestDigest, policy, state, output);
    } catch (IllegalArgumentException | IllegalStateException e) {
      throw new SuppressRestartsException(e);
    }
    state.enterRun(held.runStart());
    // The permission covers what was on the topics when it was given, and no later loss.
    if (!heads.isEmpty() && heads.get(0).sequence() <= losable) {
      coordinator.allowLostRounds();
    }
    if (policy.signed()) {
      coordinator.limitSamples(roster::maxSamples);
    }
    ChangedDefaults.affecting(policy, state).forEach(LOG::warn);
    MetricGroup metrics = getRuntimeContext().getMetricGroup().addGroup("fl");
    gauges = CoordinatorGauges.of(coordinator);
    gauges.forEach((name, value) -> metrics.gauge(name, (Gauge<Number>) value::get));
    status =
        new RoundStatus(
            manifest,
            policy.schedule().stages(manifest).size(),
            policy.round().stop().metric(),
            () -> CoordinatorGauges.progress(coordinator));
    status.register(getRuntimeContext());
  }

  CoordinatorState state() {
    return coordinator.state();
  }

  private long gauge(String name) {
    return gauges == null ? 0 : gauges.get(name).get().longValue();
  }

  /** Fails the job for good if a plug-in caused {@code failure}. */
  void failIfPlugin(Throwable failure) {
    boolean open = gauge("cohort") > 0 || gauge("updatesComplete") > 0;
    long round = gauge("round");
    String when =
        open ? "in round " + round : round == 0 ? "before round 1" : "after round " + round;
    PluginFailures.failIfPlugin(failure, when, policy);
  }

  @Override
  public void processElement(RecordHeader header, Context context, Collector<Order> out)
      throws IOException {
    long now = context.timerService().currentProcessingTime();
    output.connect(context, out);
    begin(now);
    coordinator.receive(policy.signed() ? roster.admit(header) : header, now);
    progress.changed(now);
    handOverIfAsked();
    armTimer(context, now);
  }

  @Override
  public void onTimer(long timestamp, OnTimerContext context, Collector<Order> out)
      throws Exception {
    held.require();
    long now = context.timerService().currentProcessingTime();
    output.connect(context, out);
    begin(now);
    if (timestamp >= registeredWake) {
      registeredWake = Long.MAX_VALUE;
    }
    try {
      coordinator.wake(now);
    } catch (ModelMissingException e) {
      throw new SuppressRestartsException(e);
    }
    republishIfLost();
    progress
        .take(now, () -> showProgress(now))
        .ifPresent(value -> output.tell(Topic.RECEIPTS, RoundProgress.KEY, value));
    handOverIfAsked();
    armTimer(context, now);
  }

  private Optional<RoundProgress> showProgress(long now) {
    Optional<RoundProgress> current = new RoundReporter(policy, coordinator.state()).progress(now);
    current.ifPresent(open -> status.deliveriesChanged(open.round(), open.deliveries()));
    return current;
  }

  /**
   * Orders, clients and the roster need a key context, so all this waits for the first element or
   * timer.
   */
  private void begin(long now) throws IOException {
    if (begun) {
      return;
    }
    begun = true;
    progress.changed(now);
    List<String> unsigned = policy.signed() && !roster.isKept() ? dropUnsignedClients() : List.of();
    if (policy.signed()) {
      roster.keep();
    } else {
      roster.neglect();
    }
    if (restored != null) {
      continueAfterRestore(now);
    }
    // No record caused this. The open round takes back their incomplete updates and stops waiting.
    unsigned.forEach(client -> coordinator.receive(new RecordHeader.Expelled(null, client), now));
    if (policy.signed()) {
      readRoster(now);
    }
  }

  private void republishIfLost() {
    boolean lost;
    try {
      lost = held.hasLostRecords(state().sequence(), state().provenSequence());
    } catch (IllegalStateException e) {
      throw new SuppressRestartsException(e);
    }
    if (lost) {
      coordinator.publishAgain();
    }
  }

  /** Drops all at once, so that no round can open with some of them. */
  private List<String> dropUnsignedClients() {
    readClients();
    List<String> dropped = coordinator.state().removeClients();
    if (!dropped.isEmpty()) {
      LOG.warn(
          "auth is now signed: {} clients that checked in without a signature are dropped. Send each"
              + " a new invitation",
          dropped.size());
    }
    return dropped;
  }

  /**
   * Sources have no order among each other: a client that was enrolled before it checked in must
   * not be refused, nor one taken that was revoked while the job was away.
   */
  private void readRoster(long now) {
    held.readRoster(
        roster.next(),
        record -> {
          // Of what cannot be read the topic's source tells.
          if (ValidateRosterFunction.header(record) instanceof RecordHeader.Enrolled enrolled) {
            coordinator.receive(roster.change(enrolled), now);
          }
        });
  }

  /** Completes a restored state with its clients, once. It needs a key context. */
  void readClients() {
    if (restored == null || clientsRead) {
      return;
    }
    try {
      restored.readClients(clients);
    } catch (FlinkRuntimeException e) {
      // The state backend itself has failed, which a restart may cure.
      throw e;
    } catch (IOException | RuntimeException e) {
      throw StateFailures.refusal(e);
    }
    clientsRead = true;
  }

  private void continueAfterRestore(long now) {
    readClients();
    boolean behind = isBehind(heads);
    // There is nothing to rewind to, so what was announced is to be had again.
    boolean publishesAgain = takesOverTopics || !behind && restored.sequence() <= undone;
    restored = null;
    if (behind) {
      try {
        coordinator.rewind(heads, now);
      } catch (ModelMissingException e) {
        throw new SuppressRestartsException(e);
      }
    } else {
      coordinator.resumeAfterRestore(now);
      if (publishesAgain) {
        coordinator.publishAgain();
      } else if (heads.isEmpty()) {
        coordinator.announceAgain();
      }
    }
  }

  private void armTimer(Context context, long now) {
    long wake = Math.min(coordinator.wakeAt(now), Math.min(progress.dueAt(), now + PULSE_MILLIS));
    if (wake < registeredWake) {
      context.timerService().registerProcessingTimeTimer(wake);
      registeredWake = wake;
    }
  }

  @Override
  public void snapshotState(FunctionSnapshotContext context) throws Exception {
    // Nothing is committed without a checkpoint.
    held.require();
    if (restored != null) {
      // What was restored still stands in the list, and its outage has not been counted.
      return;
    }
    stored.update(List.of(coordinator.state().write(System.currentTimeMillis())));
    // There is one key, and whatever has changed was changed under it.
    coordinator.state().writeClients(clients);
    announced.put(context.getCheckpointId(), coordinator.state().sequence());
  }

  /** Nothing may be decided here, as there is no element to which outputs could belong. */
  @Override
  public void notifyCheckpointComplete(long checkpointId) {
    Map.Entry<Long, Long> newest = announced.floorEntry(checkpointId);
    if (newest != null) {
      coordinator.committed(newest.getValue(), System.currentTimeMillis());
      announced.headMap(checkpointId, true).clear();
    }
  }

  /** Sends decisions to the outputs of the element or timer that is being processed. */
  private final class ContextOutput implements Coordinator.Output {

    private Context context;
    private Collector<Order> orders;

    void connect(Context current, Collector<Order> out) {
      context = current;
      orders = out;
    }

    @Override
    public void order(Order order) {
      // A round is counted only after its first orders have gone out.
      orders.collect(
          order instanceof Order.Begin begin
              ? new Order.Begin(begin.segment(), begin.number(), begin.terms(), gauge("round") + 1)
              : order);
    }

    @Override
    public void draft(PendingAnnouncement draft) {
      context.output(DRAFTS, draft);
      if (draft.report() != null) {
        status.roundEnded(draft.report());
      }
    }

    @Override
    public void reject(RejectedRecord rejected) {
      tell(Topic.REJECTED, rejected.clientId(), JsonRecords.encode(rejected));
    }

    @Override
    public void receipt(String clientId, ClientReceipt receipt) {
      tell(Topic.RECEIPTS, clientId, Records.encode(receipt));
    }

    /** Under the key itself, so that nobody else hears it, least of all whose name was claimed. */
    void refuse(Bytes key, long number) {
      tell(
          Topic.RECEIPTS,
          key.toHex(),
          Records.encode(new ClientReceipt(0, number, Outcome.REJECTED)));
    }

    private void tell(Topic topic, String clientId, byte[] value) {
      byte[] key = clientId == null ? null : clientId.getBytes(StandardCharsets.UTF_8);
      context.output(
          REJECTED,
          new OutputRecord(
              topic,
              OutputRecord.ANY_PARTITION,
              key,
              value,
              context.timerService().currentProcessingTime()));
    }
  }
}
