// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import anabranch.client.method.ClientMethod;
import anabranch.client.method.ClientMethodException;
import anabranch.client.method.RoundMethods;
import anabranch.client.protection.ProtectedUpdate;
import anabranch.client.protection.Protector;
import anabranch.client.protection.Refused;
import anabranch.client.state.ClientState;
import anabranch.client.state.EncodedSegments;
import anabranch.client.state.PendingUpdate;
import anabranch.client.state.StateException;
import anabranch.client.topic.ModelSource;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientReceipt;
import anabranch.protocol.message.ClientSkip;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.EarlierReceipt;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Receipt;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.message.SiteNotice;
import anabranch.protocol.model.ModelManifest;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Where a participant stands in the open round. Every step can fail for a while; {@link #advance}
 * then takes up the work where it stood, and a newer announcement makes it needless.
 */
public final class ClientRound {

  private static final Logger LOG = LoggerFactory.getLogger(Participant.class);

  private final String clientId;
  private final ClientState state;
  private final ModelSource model;
  private final LocalTrainer trainer;
  private final List<ClientMethod> methods;
  private final MemoryLimit memoryLimit;
  private final Protector protector;
  private final UpdateSender sender;
  private final ParticipantListener listener;
  private final CheckInSchedule checkIns = new CheckInSchedule();

  /** The announcement whose plan is to be answered, null when there is nothing to do. */
  private Announcement open;

  /** Id of the newest plan whose round closed while the answer was awaited, null when none did. */
  private Long awaited;

  /** Id of the plan that was sat out last, null when none was. */
  private Long satOut;

  /** What the job knows of this client; null until it has checked in. */
  private ClientCheckIn declared;

  /** The skip that the job has not been told of yet, or null. */
  private ClientSkip unreported;

  /** Id of the plan that was open before that, null when there was none. */
  private Long older;

  /** The newest plan, if clients that it does not draw may rest, and this is one; else null. */
  private Plan dispensing;

  private LongConsumer signOfLife = plan -> {};

  /**
   * @param clientId as checked in
   * @param state its session, and what it has under way
   * @param model where announced versions come from
   * @param trainer with the client's own samples
   * @param methods that plans can ask for
   * @param memoryBytes memory that it gives to training, 0 where it does not say; plans that take
   *     more are sat out
   * @param protector of what it sends; plans that protect too little are sat out
   * @param sender where updates go
   * @param listener is told what happens
   */
  public ClientRound(
      String clientId,
      ClientState state,
      ModelSource model,
      LocalTrainer trainer,
      List<ClientMethod> methods,
      long memoryBytes,
      Protector protector,
      UpdateSender sender,
      ParticipantListener listener) {
    this.clientId = clientId;
    this.state = state;
    this.model = model;
    this.trainer = trainer;
    this.methods = List.copyOf(methods);
    this.memoryLimit = new MemoryLimit(memoryBytes);
    this.protector = protector;
    this.sender = sender;
    this.listener = listener;
  }

  /**
   * The client has checked in, with its session and with what it declares: by that it finds out
   * whether it is drawn, where a plan does not name its cohort. Plans that were taken before have
   * not drawn it.
   */
  public void checkedIn(ClientCheckIn checkIn) {
    declared = checkIn;
    checkIns.checkedIn(now());
  }

  /** Sets what another thread calls regularly, with the plan's id, during training and scoring. */
  void whileWorking(LongConsumer report) {
    signOfLife = report;
  }

  /** It had checked in so before it was started again, and an open plan may have drawn it. */
  void resumed(ClientCheckIn checkIn) {
    declared = checkIn;
  }

  /** Whether to check in again, with the same session: the job may not know it any more. */
  boolean isCheckInDue() {
    return checkIns.isDue(now());
  }

  /** The job has said that the last check-in does not count, or there is another sign of it. */
  void wasRefused() {
    checkIns.refused(now());
  }

  /** The cluster could not be reached for a while. */
  void wasAway() {
    checkIns.missedByMany(now());
  }

  private static long now() {
    return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
  }

  /** The newest plan, if that can do without this client for a while. */
  Optional<Plan> dispensing() {
    return open == null && state.pending().isEmpty()
        ? Optional.ofNullable(dispensing)
        : Optional.empty();
  }

  /** The plan that is being answered, or null. */
  Plan openPlan() {
    return open == null ? null : open.plan().within(memoryLimit.bytes());
  }

  /** Whether there is nothing to do until the next announcement. */
  public boolean isWaiting() {
    return open == null;
  }

  /** Takes the receipt, and the plan if there is something to do for it. */
  public void take(Announcement announcement) {
    RoundReceipts receipts = announcement.receipts();
    if (receipts != null && outcome(receipts).equals(Optional.of(Outcome.AWAITED))) {
      awaited = receipts.planId();
    }
    state.pending().ifPresent(update -> settle(update, announcement));
    Plan plan = announcement.plan();
    dispensing = plan == null || isDrawn(plan) || plan.restMillis() == 0 ? null : plan;
    if (plan != null && isDrawn(plan)) {
      open = isDone(plan) || !announcement.opening().isEmpty() ? null : announcement;
    } else if (open != null && !isAwaited(open.plan().planId(), receipts)) {
      open = null;
      checkIns.missed(now());
    }
    if (declared != null && lacksClients(announcement)) {
      checkIns.missedByMany(now());
    }
  }

  /** Whether a round has failed, or none can begin: every client that is ready is asked for. */
  private static boolean lacksClients(Announcement announcement) {
    RoundReceipts receipts = announcement.receipts();
    if (receipts == null) {
      return announcement.plan() == null && announcement.state() != Announcement.State.FINISHED;
    }
    return receipts.outcome() == RoundOutcome.QUORUM_MISSED
        || receipts.outcome() == RoundOutcome.ALL_REJECTED
        || receipts.outcome() == RoundOutcome.NO_ELIGIBLE_CLIENTS;
  }

  private boolean isDrawn(Plan plan) {
    if (plan.draw() == null) {
      return plan.cohort().contains(clientId);
    }
    if (declared == null) {
      older = plan.planId();
    }
    return (older == null || older != plan.planId()) && plan.draws(declared);
  }

  /** Whether the answer to a plan may still count after its round has closed. */
  private boolean isAwaited(long planId, RoundReceipts receipts) {
    return awaited != null && awaited == planId && earlier(receipts, planId).isEmpty();
  }

  private void settle(PendingUpdate update, Announcement announcement) {
    RoundReceipts receipts = announcement.receipts();
    Plan plan = announcement.plan();
    if (isAwaited(update.planId(), receipts)) {
      return;
    }
    Optional<Outcome> earlier = earlier(receipts, update.planId());
    if (earlier.isPresent()) {
      settle(update, earlier);
    } else if (receipts != null && receipts.planId() == update.planId() && !receipts.apart()) {
      settle(update, outcome(receipts));
    } else if (update.receiptsSince() == 0
        && announcement.sequence() > update.sequence()
        && (plan == null || plan.planId() != update.planId())) {
      lose(update);
    }
  }

  /** From when on to look for a receipt apart from the announcements, if one is awaited there. */
  public OptionalLong awaitsReceiptSince() {
    Optional<PendingUpdate> update = state.pending().filter(pending -> pending.receiptsSince() > 0);
    return update.isEmpty() ? OptionalLong.empty() : OptionalLong.of(update.get().receiptsSince());
  }

  /** Takes a receipt that came apart from the announcements. */
  public void take(ClientReceipt receipt) {
    state
        .pending()
        .filter(update -> update.planId() == receipt.planId())
        .ifPresent(update -> settle(update, Optional.of(receipt.outcome())));
  }

  private void settle(PendingUpdate update, Optional<Outcome> outcome) {
    if (outcome.equals(Optional.of(Outcome.FOLDED))) {
      state.folded();
    } else {
      state.notFolded();
    }
    if (outcome.isEmpty() || outcome.get() == Outcome.REJECTED) {
      checkIns.missed(now());
    } else {
      checkIns.known();
    }
    listener.receipt(update.round(), outcome);
  }

  private void lose(PendingUpdate update) {
    state.lost();
    checkIns.missed(now());
    listener.receiptLost(update.round());
  }

  /** Empty when this client is not listed. */
  private Optional<Outcome> outcome(RoundReceipts receipts) {
    return receipts.receipts().stream()
        .filter(receipt -> receipt.clientId().equals(clientId))
        .map(Receipt::outcome)
        .findFirst();
  }

  /** What became of this client's answer to a plan whose round had closed before. */
  private Optional<Outcome> earlier(RoundReceipts receipts, long planId) {
    return receipts == null
        ? Optional.empty()
        : receipts.earlier().stream()
            .filter(receipt -> receipt.clientId().equals(clientId) && receipt.planId() == planId)
            .map(EarlierReceipt::outcome)
            .findFirst();
  }

  private boolean isDone(Plan plan) {
    boolean isSatOut = satOut != null && satOut == plan.planId();
    return isSatOut || state.hasAnswered(plan.planId()) && unsent(plan).isEmpty();
  }

  /** The update of a plan that is written and not acknowledged by the cluster. */
  private Optional<PendingUpdate> unsent(Plan plan) {
    return state
        .pending()
        .filter(update -> update.planId() == plan.planId() && !update.acknowledged());
  }

  /** Does what can be done now. */
  public void advance() throws InterruptedException {
    answerOpenPlan();
    if (unreported != null) {
      sender.skip(unreported);
      unreported = null;
    }
  }

  private void skip(Plan plan, RuntimeException cause) {
    listener.satOut(plan, cause);
    // The message of a trainer's exception may quote the site's data.
    boolean shareable =
        cause instanceof Refused
            || cause instanceof MemoryLimit.Exceeded
            || cause instanceof UnsendableUpdateException;
    unreported =
        new ClientSkip(
            clientId,
            state.session(),
            plan.planId(),
            shareable
                ? cause.getMessage()
                : cause instanceof ClientMethodException failure
                    ? failure.summary() + ", see the site's log"
                    : "training failed with %s, see the site's log"
                        .formatted(cause.getClass().getSimpleName()));
  }

  private void answerOpenPlan() throws InterruptedException {
    if (open == null) {
      return;
    }
    Plan plan = open.plan().within(memoryLimit.bytes());
    if (isDone(plan)) {
      // Its receipt came apart from the announcements while it was being sent.
      open = null;
      return;
    }
    Optional<PendingUpdate> update = unsent(plan);
    if (update.isEmpty()) {
      // What is announced with lower numbers than the pending update's plan has settled nothing:
      // the
      // federation was begun anew. Or nobody waits for that update any more.
      state.pending().ifPresent(this::lose);
      update = answer(plan);
    }
    if (update.isEmpty()) {
      satOut = plan.planId();
    } else if (sender.send(update.get().parts())) {
      state.acknowledged();
      listener.sent(
          plan, update.get().samples(), update.get().metrics(), update.get().parts().bytes());
    } else {
      return;
    }
    open = null;
  }

  /** What was trained is let go before it is sent: only its encoded form is needed. */
  private Optional<PendingUpdate> answer(Plan plan) throws InterruptedException {
    ModelManifest manifest = model.manifest(open);
    try {
      protector.admit(plan, trainer.samples());
      memoryLimit.require(
          plan,
          () -> plan.evaluates() ? OptionalLong.empty() : trainer.expectedMemory(manifest, plan));
      RoomForPlan.require(plan, manifest, state, Runtime.getRuntime().maxMemory());
    } catch (MemoryLimit.Exceeded | Refused e) {
      // Before anything is fetched: the blocks alone may be too much.
      LOG.info("{} skips round {}: {}", clientId, plan.round(), e.getMessage());
      skip(plan, e);
      return Optional.empty();
    }
    List<Integer> needed = new ArrayList<>(plan.assignment().trainBlocks());
    needed.addAll(plan.assignment().holdBlocks());
    Map<Integer, float[]> received = model.bringUpToDate(open, needed);
    listener.drawn(plan);
    if (state.followRollbacks(open)) {
      listener.rolledBack(plan);
    }
    try (Heartbeat heartbeat = new Heartbeat(signOfLife)) {
      heartbeat.start(plan);
      TrainingTask task =
          new TrainingTask(
                  manifest,
                  received,
                  plan.assignment().trainBlocks(),
                  plan.training(),
                  plan.round(),
                  plan.assignment().stage(),
                  plan.assignment().lambda(),
                  plan.assignment().gamma(),
                  ClientSeed.of(plan.seed(), clientId))
              .withMemory(memoryLimit.bytes());
      return Optional.of(plan.evaluates() ? evaluate(plan, task) : train(plan, task));
    } catch (StateException e) {
      throw e;
    } catch (RuntimeException e) {
      LOG.warn("{} skips round {}", clientId, plan.round(), e);
      skip(plan, e);
      return Optional.empty();
    }
  }

  private PendingUpdate train(Plan plan, TrainingTask task) throws InterruptedException {
    RoundMethods asked = RoundMethods.of(methods, plan, state.methodState(open, task.manifest()));
    PeakMemory memory = PeakMemory.begin();
    UpdateEncoder encoder = new UpdateEncoder(clientId, plan, task.manifest());
    TrainingResult trained =
        ZeroFallback.train(
            plan,
            task.withSubspace(encoder.subspace().orElse(null))
                .withProgress(state.progress(open, trainer.samples(), task.trainBlocks())),
            prepared -> asked.train(prepared, trainer));
    if (isUntrained(plan, task, trained)) {
      // Not a skip, because programs use such trainers as placeholders and expect rounds to
      // complete.
      trained = trained.with(SiteNotice.UNTRAINED_METRIC, 1);
    }
    TrainingResult result =
        protector.release(plan, trainer.samples(), reported(trained, memory.bytes()));
    try (EncodedSegments segments = state.newUpdate(head(plan, result))) {
      ProtectedUpdate update = protector.begin(open, task.manifest(), segments.head());
      if (update.changesValues()) {
        update.protect(
            encoder.encode(task.weights(), result.blocks(), asked),
            task.weights(),
            task.seed(),
            segments::add);
      } else {
        encoder.encode(task.weights(), result.blocks(), asked, segments::add);
      }
      return state.prepare(
          open, result.samples(), result.metrics(), update.records(segments), asked.state());
    }
  }

  /** A method may send no change on purpose, and a protected update must not be given away. */
  private static boolean isUntrained(Plan plan, TrainingTask task, TrainingResult trained) {
    return plan.training().noise() == null
        && !plan.protectionOrPlain().kind().hides()
        && MethodTerms.nameIn(plan.training()).isEmpty()
        && task.trainBlocks().stream()
            .allMatch(
                block -> Arrays.equals(task.weights().get(block), trained.blocks().get(block)));
  }

  /** What methods keep stays as it is, whatever becomes of the answer. */
  private PendingUpdate evaluate(Plan plan, TrainingTask task) throws InterruptedException {
    TrainingResult result = reported(trainer.evaluate(task), OptionalLong.empty());
    return state.prepare(
        open,
        result.samples(),
        result.metrics(),
        protector.begin(open, task.manifest(), head(plan, result)).records(List.of()),
        state.methodState(open, task.manifest()));
  }

  /** The update without its segments. */
  private ClientUpdate head(Plan plan, TrainingResult result) {
    return new ClientUpdate(
        clientId,
        state.session(),
        plan.planId(),
        plan.round(),
        0,
        1,
        result.samples(),
        result.metrics(),
        List.of());
  }

  /** A number that is none, or one too many, must not cost the whole update. */
  private TrainingResult reported(TrainingResult result, OptionalLong peakMemory) {
    Map<String, Double> metrics = new HashMap<>(result.metrics());
    peakMemory.ifPresent(bytes -> metrics.putIfAbsent("peakMemoryBytes", (double) bytes));
    Map<String, Double> allowed = Records.allowedMetrics(metrics);
    metrics.keySet().removeAll(allowed.keySet());
    if (!metrics.isEmpty()) {
      LOG.warn("{} drops metrics that cannot be reported: {}", clientId, metrics);
    }
    return new TrainingResult(result.blocks(), result.samples(), allowed);
  }
}
