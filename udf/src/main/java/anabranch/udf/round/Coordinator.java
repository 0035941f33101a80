// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientReceipt;
import anabranch.protocol.message.CommitProof;
import anabranch.protocol.message.MissingRecord;
import anabranch.protocol.message.RejectedRecord;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.StageDecision;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.message.Order;
import anabranch.udf.message.PendingAnnouncement;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.round.RoundClosing.Closed;
import anabranch.udf.round.feature.DeferringFeature;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.lifecycle.Phase;
import anabranch.udf.round.registry.FirstClients;
import anabranch.udf.stage.Spans;
import anabranch.udf.version.ModelMissingException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.ToLongFunction;
import java.util.stream.LongStream;

/**
 * The control plane: the only place with policy, time, chance and counts. It sees headers and the
 * clock, and speaks in orders, drafts and rejections. It knows nothing of Flink; one thread calls
 * it.
 *
 * <p>A round: draw a cohort from the eligible clients and open a plan; admit each update once all
 * its parts are there, which orders its payloads to be folded; close when enough updates are in or
 * the deadline has passed; begin again.
 */
public final class Coordinator {

  /** Where decisions go. */
  public interface Output {
    void order(Order order);

    void draft(PendingAnnouncement draft);

    void reject(RejectedRecord rejected);

    /** What became of an update that came for a plan which does not name its cohort, too late. */
    void receipt(String clientId, ClientReceipt receipt);
  }

  /** When no segment has come for this long, a load falls back to an older version. */
  static final long LOAD_TIMEOUT_MILLIS = 60_000;

  private final ModelManifest manifest;
  private final FederationPolicy policy;
  private final CoordinatorState state;
  private final Eligibility eligibility;
  private final Admission admission;
  private final RoundOpening opening;
  private final RoundClosing closing;
  private final EvaluationRounds evaluations;
  private final Announcer announcer;
  private final FullVersions fullVersions;
  private final RoundBackoff backoff;
  private final RunHalt halt;
  private final OperatorCommands commands;
  private final KeyRenewal keys;
  private final IncarnationStart start;
  private final FirstClients firstClients = new FirstClients();

  /** Whether no further round is to open, as another job will go on from here. */
  private boolean retiring;

  private boolean allowsLostRounds;

  /**
   * @param manifestDigest SHA-256 of the manifest record
   * @param state that it continues and changes
   * @throws IllegalArgumentException if the policy is for other stages than the model has, or a
   *     quorum does not fit into memory where updates are compared
   */
  public Coordinator(
      ModelManifest manifest,
      Digest manifestDigest,
      FederationPolicy policy,
      CoordinatorState state,
      Output output) {
    RoundOpening.requireComparableQuorum(manifest, policy);
    this.manifest = manifest;
    this.policy = policy;
    this.state = state;
    state.model.belongTo(policy.federation(), manifestDigest);
    state.model.orders().connect(output::order);
    policy.requireFits(manifest);
    Spans spans = policy.spans(manifest);
    CohortPolicy cohort = policy.cohort().requiring(spans.leastMemoryBytes());
    state.registry.connect(
        cohort.minSamples(), cohort.requiredMemoryBytes(), RequiredProtocol.of(policy));
    state.control.connect(policy.round());
    state
        .stages()
        .connect(
            manifest,
            policy.schedule(),
            policy.curriculum(),
            state.modelVersion(),
            state.rounds.open() == null);
    state.connectFeatures(policy);
    eligibility = new Eligibility(policy, cohort, state);
    admission = new Admission(manifest, policy, state, output);
    opening = new RoundOpening(manifest, policy, spans, state);
    closing = new RoundClosing(manifest, policy, state, admission);
    evaluations = new EvaluationRounds(manifest, policy, cohort, state);
    announcer = new Announcer(policy, manifestDigest, state, output::draft);
    fullVersions = new FullVersions(policy, state, announcer);
    halt = new RunHalt(manifest, policy, state, eligibility, closing);
    commands =
        new OperatorCommands(manifest, policy, state, evaluations, closing, announcer, this::open);
    keys = new KeyRenewal(manifest, policy, state, closing, announcer);
    backoff = state.backoff;
    backoff.connect(policy.round());
    start =
        new IncarnationStart(
            manifest, policy, state, closing, announcer, backoff, this::openIfPossible);
  }

  public CoordinatorState state() {
    return state;
  }

  public FederationPolicy policy() {
    return policy;
  }

  int newestEligible() {
    return eligibility.newestCount();
  }

  Map<String, Double> newestMetrics() {
    return closing.newestMetrics();
  }

  /** Lets a start without state continue from older weights if the newest version is gone. */
  public void allowLostRounds() {
    allowsLostRounds = true;
  }

  /** Sets the most samples that count for each client, by its id. */
  public void limitSamples(ToLongFunction<String> limits) {
    state.registry.limitSamples(limits);
  }

  /** Takes in one header. */
  public void receive(RecordHeader header, long now) {
    state.features.deadline().take(header, state.rounds.open(), state.closed, now);
    if (header instanceof RecordHeader.Update update) {
      admission.receive(update, now);
      if (state.rounds.phase() == Phase.OPEN) {
        heardOf(update.clientId(), now);
      }
    } else if (header instanceof RecordHeader.Answer answer) {
      admission.receive(answer);
      endIfReady(now);
    } else if (header instanceof RecordHeader.Unusable unusable) {
      admission.refusals.refuse(unusable);
      if (state.rounds.phase() == Phase.OPEN && unusable.session() != 0) {
        heardOf(unusable.clientId(), now);
      }
    } else if (header instanceof RecordHeader.CheckIn checkIn) {
      if (!state.registry.isFromReplacedSession(checkIn.checkIn())) {
        state.features.onCheckIn(checkIn.checkIn());
        keys.noteCheckIn(checkIn.checkIn());
      }
      boolean returns = state.registry.silent().isDoubted(checkIn.checkIn().clientId());
      boolean newSession = state.registry.checkIn(checkIn.checkIn());
      if (newSession) {
        admission.forgetIncomplete(checkIn.checkIn().clientId());
        admission.judgeEarly(checkIn.checkIn().clientId(), now);
        if (state.rounds.phase() == Phase.OPEN) {
          state.rounds.open().sessionBegan(checkIn.checkIn().clientId());
          admission.refusals.sessionBegan(checkIn.checkIn().clientId());
          heardOf(checkIn.checkIn().clientId(), now);
        }
      }
      if (state.rounds.phase() == Phase.PAUSED
          && !state.control.isPaused()
          && (newSession || returns)) {
        backoff.resume(now);
      }
      openIfPossible(now);
      reckonWithDeparture(checkIn.checkIn().clientId(), now);
      keys.renewIfAsked(now, note -> abandon(note, now));
    } else if (header instanceof RecordHeader.Gone gone) {
      state.registry.remove(gone.clientId());
      reckonWithDeparture(gone.clientId(), now);
    } else if (header instanceof RecordHeader.Expelled expelled) {
      state.registry.remove(expelled.clientId());
      boolean awaited = admission.refusals.noteRevocation(expelled);
      admission.forgetIncomplete(expelled.clientId());
      if (awaited && state.rounds.phase() == Phase.OPEN) {
        heardOf(expelled.clientId(), now);
      }
      reckonWithDeparture(expelled.clientId(), now);
    } else if (header instanceof RecordHeader.Loaded loaded) {
      if (start.readsModel(now) && state.model.load().take(loaded)) {
        start.finishIfWhole(now);
      }
    } else if (header instanceof RecordHeader.LoadedDelta delta) {
      if (start.readsModel(now) && state.model.load().take(delta)) {
        start.finishIfWhole(now);
      }
    } else if (header instanceof RecordHeader.Decided decided) {
      StageDecision decision = decided.decision();
      if (decision.incarnation() == state.incarnation()
          && decision.federation().equals(policy.federation())) {
        state.stages().take(decision, state.modelVersion());
      }
      openIfPossible(now);
    } else if (header instanceof RecordHeader.Compared compared) {
      state.features.selection().take(compared.part());
      endIfReady(now);
    } else if (header instanceof RecordHeader.Committed committed) {
      takeProof(committed.proof(), now);
    } else if (header instanceof RecordHeader.Commanded commanded) {
      if (state.control.admit(commanded.command(), commanded.id().offset())) {
        commands.obey(commanded.command(), now);
      }
    } else if (header instanceof RecordHeader.Missing missing) {
      reckonWithLoss(missing.record(), now);
    }
  }

  /** When {@link #wake} is to be called next, or {@link Long#MAX_VALUE}. */
  public long wakeAt(long now) {
    return LongStream.of(
            state.model.commits().wakeAt(state.sequence(), now),
            state.early.dueAt(),
            state.retries.endsAt(),
            phaseWakesAt(now),
            fullVersions.dueAt())
        .min()
        .orElseThrow();
  }

  private long phaseWakesAt(long now) {
    if (retiring && state.rounds.open() == null) {
      return Long.MAX_VALUE;
    }
    return switch (state.rounds.phase()) {
      case LOADING -> state.backoff.waitUntil() + LOAD_TIMEOUT_MILLIS;
      case WAITING ->
          Math.min(
              state.backoff.until() > now ? state.backoff.until() : state.backoff.waitUntil(),
              state.rounds.number() == 0 ? firstClients.dueAt() : Long.MAX_VALUE);
      // Clients cannot answer a plan that they cannot see: until then, look again later.
      case OPEN ->
          (state.rounds.open().visibleAt() == 0 ? now : state.rounds.open().visibleAt())
              + deadline();
      case SELECTING, UNMASKING -> waiting().orElseThrow().timeoutAt(now);
      // Behind the backoff only a check-in can bring the clients that are missing.
      case PAUSED -> state.backoff.until() > now ? state.backoff.until() : Long.MAX_VALUE;
      case FINISHED -> Long.MAX_VALUE;
    };
  }

  /** Does what is due. Calling it too early or too often does no harm. */
  public void wake(long now) {
    admission.judgeEarly(now);
    if (state.retries.endsAt() <= now) {
      state.rounds.open().stopWaitingForRetries(state.registry);
      closeIfDue(now);
    }
    fullVersions.publishIfDue(now);
    if (state.model.commits().isSilent(now)) {
      announcer.repeat();
    }
    if (retiring && state.rounds.open() == null) {
      return;
    }
    switch (state.rounds.phase()) {
      case LOADING -> {
        if (now >= state.backoff.waitUntil() + LOAD_TIMEOUT_MILLIS) {
          start.fallBack(allowsLostRounds, now);
        }
      }
      case WAITING -> {
        openIfPossible(now);
        if (isWaitOver(now) && state.stages().awaitsDecision(state.modelVersion())) {
          state.stages().giveUpDecision(state.modelVersion());
          openIfPossible(now);
        }
        if (firstClients.tells(state.registry.trainers(), now) && state.rounds.number() == 0) {
          state.rounds.explainWaiting(
              eligibility.awaitsFirstClients() ? "" : eligibility.whyNone());
          announcer.announce(null);
        }
        if (isWaitOver(now) && eligibility.awaitsClients()) {
          backoff.begin(now);
        } else if (isWaitOver(now)) {
          failWithoutClients(now);
        }
      }
      case OPEN -> {
        if (state.rounds.open().visibleAt() != 0
            && now >= state.rounds.open().visibleAt() + deadline()) {
          close(now);
        }
      }
      case SELECTING, UNMASKING -> {
        if (now >= phaseWakesAt(now) && waiting().orElseThrow().onTimeout(now)) {
          end(now);
        }
      }
      case PAUSED -> openIfPossible(now);
      case FINISHED -> {}
    }
  }

  /**
   * Opens no further round, or does so again: the one that is open comes to its end.
   *
   * @param wanted whether another job is to go on from here
   */
  public void retire(boolean wanted) {
    retiring = wanted;
  }

  /** Whether no round is open any more and all that was announced can be read. */
  public boolean hasRetired() {
    return retiring
        && state.rounds.open() == null
        && state.model.commits().isProven(state.sequence());
  }

  /** Announces what stands, for a topic that has forgotten it. */
  public void announceAgain() {
    announcer.repeat();
  }

  /** Publishes the model as it stands, whose topic was made anew. The open round goes on. */
  public void publishAgain() {
    if (state.rounds.phase() != Phase.LOADING) {
      announcer.republishAll(null);
    }
  }

  /** All that was announced can be read, the open plan too. */
  public void visible(long now) {
    waiting().ifPresent(feature -> feature.onVisible(now));
    if (state.rounds.phase() == Phase.OPEN) {
      state.rounds.open().visible(now);
      closeIfDue(now);
    }
  }

  /**
   * A checkpoint is complete, and with it the transactions of what was announced before it.
   *
   * @param sequence of the newest announcement in it
   */
  public void committed(long sequence, long now) {
    state.model.commits().expect(sequence, now);
    waiting().ifPresent(feature -> feature.onCheckpoint(now));
  }

  /** Continues after a restore. */
  public void resumeAfterRestore(long now) {
    long outage = now - state.snapshotAt();
    backoff.delay(outage);
    if (state.rounds.open() != null && !opening.madeOpenPlan()) {
      // Its grids, bounds and sketches do not fit what is validated now.
      abandon("the job was restarted with changed settings", now);
      return;
    }
    if (state.rounds.open() == null) {
      // Nothing tells whether their plans were made under this configuration.
      closing.expireAllEarlier();
    }
    if (state.rounds.phase() == Phase.OPEN) {
      state.rounds.open().delay(outage);
    } else if (state.rounds.phase() == Phase.FINISHED) {
      // The limit may have been raised since. Sites leave as long as FINISHED is announced.
      backoff.begin(now);
      if (open(now) || state.rounds.phase() != Phase.FINISHED) {
        announcer.announce(null);
      }
    }
    visible(now);
  }

  /**
   * Makes a state older than the topic's head the newest, see {@link CoordinatorState#rewind}.
   *
   * @param heads the newest announcements, newest first
   * @throws ModelMissingException if the state is from before a model was loaded
   */
  public void rewind(List<Announcement> heads, long now) {
    start.rewind(heads, now);
  }

  private void takeProof(CommitProof proof, long now) {
    // One of an announcement that is still to come would pass for its proof.
    if (proof.sequence() <= state.sequence()) {
      List<Integer> missing = state.model.commits().take(proof, state.model.blocks());
      if (!missing.isEmpty()) {
        announcer.republish(missing, List.of(), null);
      }
    }
    if (state.model.commits().isProven(state.sequence())) {
      visible(now);
    }
  }

  private boolean isWaitOver(long now) {
    return state.rounds.phase() == Phase.WAITING
        && state.backoff.until() <= now
        && state.backoff.waitUntil() <= now;
  }

  private long deadline() {
    return state.rounds.open() == null
        ? policy.round().deadline().toMillis()
        : state.features.deadline().durationMillis(state.rounds.open());
  }

  private void reckonWithDeparture(String clientId, long now) {
    if (state.registry.get(clientId) == null) {
      admission.giveUp(clientId);
    }
    if (state.rounds.phase() == Phase.OPEN && state.rounds.open().inCohort(clientId)) {
      state.rounds.open().reckonWith(clientId, state.registry);
      closeIfDue(now);
    }
  }

  private void heardOf(String clientId, long now) {
    state.rounds.open().heardOf(clientId, state.registry);
    state.retries.heardOf(clientId, now);
    closeIfDue(now);
    if (state.rounds.phase() == Phase.OPEN && state.notices.takeUrgent()) {
      announcer.repeat();
    }
  }

  private void closeIfDue(long now) {
    if (state.sums.publishComplete(held -> admission.judge(held, now), now)) {
      // A site may have restarted after it had answered that sum.
      keys.renewIfAsked(now, note -> abandon(note, now));
    }
    if (state.rounds.phase() == Phase.OPEN
        && (state.isRoundDue(policy) || state.isRoundLost(policy))) {
      close(now);
    }
  }

  /**
   * Ends a round in which an update takes part that can be had no more, in all segments: it would
   * count in some of them alone. If its round has ended, what is missing is only told: those
   * segments stay as they were.
   */
  private void reckonWithLoss(MissingRecord record, long now) {
    String what =
        "record %d of partition %d is missing from the updates topic"
            .formatted(record.offset(), record.partition());
    boolean open =
        state.rounds.open() != null
            && state.rounds.open().submissions().values().stream()
                .anyMatch(update -> update.has(record));
    if (open) {
      abandon(what, now);
    } else {
      state.features.onRecordLost();
      admission.refusals.reportLoss(record, what);
    }
  }

  /** Ends a round without a result, and opens the next. */
  private void abandon(String note, long now) {
    OpenRound round = state.rounds.open();
    closing.expireAll(now);
    backoff.begin(now);
    Closed closed =
        closing.withoutResult(
            RoundOutcome.ABANDONED, round.plan(), round.eligible(), note, round.openedAt(), now);
    open(now);
    announcer.announce(closed);
  }

  private void openIfPossible(long now) {
    if (open(now)) {
      announcer.announce(null);
    } else if (state.rounds.phase() == Phase.WAITING && state.rounds.number() == 0) {
      // Here, and not at a check-in: all of them may arrive while the model is still loading.
      firstClients.counted(state.registry.trainers(), now);
    }
  }

  /** Opens a plan if nothing stands against it; returns whether there is something to announce. */
  private boolean open(long now) {
    if (state.rounds.open() != null || state.rounds.phase() == Phase.LOADING || retiring) {
      return false;
    }
    Phase before = state.rounds.phase();
    boolean halts = before == Phase.FINISHED || halt.halts(now);
    if (evaluations.openIfDue(now)) {
      state.features.betweenSites().onOpen(state.rounds.open());
      return true;
    }
    if (halts || state.backoff.until() > now) {
      return state.rounds.phase() != before;
    }
    Eligibility.Fit fit = eligibility.next();
    if (fit == null) {
      return false;
    }
    state.stages().skipTo(fit.position());
    admission.giveUpBeyond(opening.mostAnswering(fit) - policy.round().quorum());
    state.rounds.begin(opening.open(fit, now));
    state.features.onOpen(state.rounds.open());
    state.control.roundBegins(now);
    state.rounds.open().cohort().forEach(admission::giveUp);
    if (state.registry.silent().size() > 0) {
      state.rounds.open().reckonWithAll(state.registry);
    }
    admission.joinComplete();
    return true;
  }

  private void close(long now) {
    new MissedDeadlines(policy, state).addNotices(state.rounds.open(), now);
    if (!state.rounds.open().plan().evaluates() && closing.reopen(now)) {
      announcer.announce(null);
    } else if (!closing.defer(now) || waiting().orElseThrow().isComplete()) {
      end(now);
    } else if (waiting().orElseThrow().isAnnounced()) {
      announcer.announce(null);
    }
  }

  /** The feature for which the open round waits before it closes, if there is one. */
  private Optional<DeferringFeature> waiting() {
    return state.features.waitingIn(state.rounds.phase());
  }

  private void endIfReady(long now) {
    if (waiting().filter(DeferringFeature::isComplete).isPresent()) {
      end(now);
    }
  }

  private void end(long now) {
    if (state.rounds.open().plan().evaluates()) {
      // However it ends, it is no failure of the run.
      Closed evaluated = closing.closeEvaluation(now);
      backoff.begin(now);
      open(now);
      announcer.announce(evaluated);
      return;
    }
    if (closing.closeCount(now)) {
      backoff.begin(now);
      open(now);
      announcer.announce(null);
      return;
    }
    Closed closed = closing.close(now);
    if (closed.report().outcome() == RoundOutcome.COMPLETED) {
      backoff.forgetFailures();
      backoff.begin(now);
      open(now);
    } else {
      backoff.beginAfterFailure(now);
      if (halt.halts(now)) {
        evaluations.openIfDue(now);
      }
    }
    announcer.announce(closed);
  }

  private void failWithoutClients(long now) {
    state.rounds.skip();
    Closed closed =
        closing.withoutResult(
            RoundOutcome.NO_ELIGIBLE_CLIENTS,
            null,
            eligibility.forCurrent(),
            eligibility.whyNone(),
            state.backoff.waitUntil() - deadline(),
            now);
    backoff.beginAfterFailure(now);
    announcer.announce(closed);
  }
}
