// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topics;
import anabranch.protocol.codec.ClientSeeds;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientReceipt;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.RejectedRecord;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.message.SiteNotice;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.round.RoundPolicy.DiscardReporting;
import anabranch.udf.round.clipping.ByNorm;
import anabranch.udf.round.clipping.Clipping;
import anabranch.udf.round.feature.DifferentialPrivacy;
import anabranch.udf.round.ledger.Rejection;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.lifecycle.Phase;
import anabranch.udf.round.notice.Refusals;
import anabranch.udf.round.registry.SessionWatch;
import anabranch.udf.round.update.AgedUpdates;
import anabranch.udf.round.update.NormLimits;
import anabranch.udf.round.update.Submission;
import anabranch.udf.round.update.UpdateWeight;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Optional;

/**
 * Judges update records: the first rule that applies decides. Payloads that are to count are
 * ordered to be folded, now or at the close; nobody needs the others.
 */
final class Admission {

  private final ModelManifest manifest;
  private final FederationPolicy policy;
  private final Topics topics;
  private final CoordinatorState state;
  private final AgedUpdates aged;
  private final UpdateWeights weights;
  private final Coordinator.Output output;
  final Refusals refusals;

  Admission(
      ModelManifest manifest,
      FederationPolicy policy,
      CoordinatorState state,
      Coordinator.Output output) {
    this.manifest = manifest;
    this.policy = policy;
    this.topics = new Topics(policy.federation());
    this.state = state;
    this.aged = policy.agedUpdates();
    this.weights = new UpdateWeights(policy, state);
    this.output = output;
    state.registry.listen(new SessionWatch(state.notices, state.rounds::number));
    this.refusals =
        new Refusals(
            topics,
            state.rounds,
            state.earlier,
            state.registry,
            state.ledger,
            state.traffic,
            state.notices,
            output::reject,
            this::giveUp);
  }

  /** Judges a record that decodes, or waits for the check-in that it may have overtaken. */
  void receive(RecordHeader.Update update, long now) {
    OpenRound round = state.rounds.open();
    ClientCheckIn client = state.registry.get(update.clientId());
    boolean known = client != null && client.session() == update.session();
    if (!known
        && state.rounds.phase() == Phase.OPEN
        && round.plan().planId() == update.planId()
        && round.inCohort(update.clientId())
        && state.early.hold(update, now)) {
      state.ledger.open();
    } else {
      judge(update, now);
    }
  }

  /** Takes a part of an opener's answer if it is wanted; more answer than are needed. */
  void receive(RecordHeader.Answer answer) {
    state.traffic.addRecord(answer.update().size());
    if (state.features.masking().take(answer)) {
      state.ledger.open();
    } else {
      state.ledger.end(Outcome.SURPLUS);
    }
  }

  /** Judges what a client sent under a session that has become known only now. */
  void judgeEarly(String clientId, long now) {
    judgeEarly(state.early.of(clientId), now);
  }

  /** Judges what has waited in vain for a check-in. */
  void judgeEarly(long now) {
    judgeEarly(state.early.due(now), now);
  }

  /** Judges all that waits for a check-in: the round ends. */
  void judgeAllEarly(long now) {
    judgeEarly(state.early.due(Long.MAX_VALUE), now);
    state.sums.expire();
  }

  private void judgeEarly(List<RecordHeader.Update> updates, long now) {
    for (RecordHeader.Update update : updates) {
      state.ledger.takeBack();
      judge(update, now);
    }
  }

  void judge(RecordHeader.Update update, long now) {
    if (state.sums.takeIfOutOfTurn(update, now)) {
      return;
    }
    state.traffic.addRecord(update.size());
    ClientCheckIn client = state.registry.get(update.clientId());
    if (client == null) {
      if (state.rounds.phase() == Phase.OPEN
          && !state.rounds.open().submissions().containsKey(update.clientId())) {
        tellNotDrawn(update, state.rounds.open());
      }
      refusals.reject(
          update, Rejection.UNKNOWN_CLIENT, "'%s' has not checked in", update.clientId());
    } else if (client.session() != update.session()) {
      state.notices.heardFromOtherSession(
          update.clientId(), update.session(), update.round(), state.rounds.number());
      refusals.reject(
          update,
          Rejection.UNKNOWN_SESSION,
          "the session differs from that of the latest check-in");
    } else if (state.rounds.phase() == Phase.OPEN
        && state.rounds.open().plan().planId() == update.planId()) {
      state.rounds.open().updateCame(now);
      judge(update, client, state.rounds.open());
    } else if (state.earlier.awaiting(update.clientId(), update.planId()) != null) {
      judge(update, client, state.earlier.awaiting(update.clientId()));
    } else {
      judgeByPlan(update);
    }
  }

  private void judgeByPlan(RecordHeader.Update update) {
    Outcome outcome = state.closed.outcomeFor(update.planId());
    if (outcome == null && state.closed.forgotten(update.round())) {
      outcome = Outcome.LATE;
    }
    if (outcome != null) {
      tell(update, outcome);
    }
    if (outcome == Outcome.SURPLUS) {
      refusals.leaveUnused(
          update, Outcome.SURPLUS, policy.round().surplus() == DiscardReporting.RECORD);
    } else if (outcome == Outcome.LATE) {
      refusals.leaveUnused(update, Outcome.LATE, policy.round().late() == DiscardReporting.RECORD);
    } else if (update.round() > state.rounds.number()) {
      refusals.reject(
          update,
          Rejection.FUTURE_PLAN,
          "round %d, the newest is %d",
          update.round(),
          state.rounds.number());
    } else {
      refusals.reject(
          update, Rejection.UNKNOWN_PLAN, "plan id %x was never issued", update.planId());
    }
  }

  /**
   * Tells a client that what it sent came behind the close of the newest round. Where plans name
   * their cohort it has learned that from the announcement; otherwise it waits for a receipt. What
   * was folded may come a second time, and has its receipt.
   */
  private void tell(RecordHeader.Update update, Outcome outcome) {
    RoundReceipts newest = state.rounds.newestReceipts();
    if (newest != null
        && newest.apart()
        && newest.planId() == update.planId()
        && !state.rounds.wasAdmitted(update.clientId())) {
      output.receipt(
          update.clientId(), new ClientReceipt(update.planId(), update.round(), outcome));
    }
  }

  /** Where a plan names nobody a client may take itself for drawn, and waits for a receipt. */
  private void tellNotDrawn(RecordHeader.Update update, OpenRound round) {
    if (round.plan().draw() != null && round.plan().planId() == update.planId()) {
      output.receipt(
          update.clientId(), new ClientReceipt(update.planId(), update.round(), Outcome.REJECTED));
    }
  }

  /**
   * @param round whose plan it answers
   */
  private void judge(RecordHeader.Update update, ClientCheckIn client, OpenRound round) {
    Submission submission = round.submissions().get(update.clientId());
    Optional<SiteNotice.Conflict> mismatch = state.features.schemaMismatch(update.clientId());
    if (!round.inCohort(update.clientId())) {
      tellNotDrawn(update, round);
      refusals.reject(
          update, Rejection.NOT_IN_COHORT, "plan %x did not select it", update.planId());
    } else if (update.round() != round.plan().round() && policy.updates().common() != null) {
      // Its positions were checked against those of the round that it names.
      refusals.reject(
          update,
          Rejection.UNKNOWN_PLAN,
          "plan %x does not belong to round %d",
          update.planId(),
          update.round());
    } else if (policy.privacy().kind() == Protection.Kind.MASKED && update.ticket() == null) {
      refusals.reject(update, Rejection.WRONG_TICKET, "its envelope has no mask key");
    } else if (state.features.betweenSites().hasOtherKeys(update.ticket())) {
      refusals.reject(update, Rejection.WRONG_TICKET, "its mask keys differ from the plan's");
    } else if (RequiredProtocol.wouldMisread(client, round.plan())) {
      // The site was restarted with an older release after the plan was made.
      refusals.reject(
          update, Rejection.OUTDATED, "%s", RequiredProtocol.describe(List.of(update.clientId())));
    } else if (weights.evadesLimit(client, round)) {
      refusals.reject(
          update,
          Rejection.TOO_MANY_SAMPLES,
          "its invitation has --max-samples, but the site hides its row count: invite it without"
              + " that limit, or have it set privacy.allow_site_totals");
    } else if (weights.isOverweight(update, client, round)) {
      UpdateWeight most = weights.capped(update, client, round);
      refusals.reject(
          update,
          Rejection.TOO_MANY_SAMPLES,
          "%s allows %d samples, and a protected update cannot be reweighted: declare"
              + " at most that many, or raise that limit",
          most.cappedBy(),
          most.value());
    } else if (update.parts() > mostParts()) {
      refusals.reject(
          update,
          Rejection.TOO_MANY_PARTS,
          "%d parts, the manifest has %d segments",
          update.parts(),
          manifest.segments().size());
    } else if (submission != null && submission.has(update.part())) {
      refusals.leaveUnused(
          update, Outcome.DUPLICATE, policy.round().duplicate() == DiscardReporting.RECORD);
    } else if (submission != null && !submission.agreesWith(update)) {
      refusals.reject(
          update, Rejection.PARTS_INCONSISTENT, "parts or samples differ from an earlier part");
    } else if (firstOutside(update.segments(), round.uploaded()) >= 0) {
      refusals.reject(
          update,
          Rejection.SEGMENT_NOT_IN_PLAN,
          "segment %d, the plan trains blocks %s",
          firstOutside(update.segments(), round.uploaded()),
          round.plan().assignment().trainBlocks());
    } else if (submission != null && submission.overlaps(update.segments())) {
      refusals.reject(
          update, Rejection.SEGMENT_TWICE, "another part already contained one of its segments");
    } else if (update.parameters() != null
        && update.parameters() != round.plan().encoding().reference()) {
      refusals.reject(
          update, Rejection.WRONG_REFERENCE, "expected %s", round.plan().encoding().reference());
    } else if (update.parameters() != null && !update.transform().equals(round.transform())) {
      refusals.reject(
          update,
          Rejection.WRONG_TRANSFORM,
          "%s, the plan asks for %s",
          update.transform(),
          round.transform());
    } else if (bytesWith(submission, update) > round.maxUpdateBytes()) {
      refusals.reject(
          update,
          Rejection.OVERSIZE,
          "%d payload bytes, at most %d",
          bytesWith(submission, update),
          round.maxUpdateBytes());
    } else if (!state.sums.hasLengthsOfOthers(update, round)) {
      refusals.reject(
          update,
          Rejection.WRONG_REFERENCE,
          "its exact sum has other lengths than that of an earlier site, so the sites' states have"
              + " diverged: install the same release at all of them, and submit the run again");
    } else if (mismatch.isPresent()) {
      refusals.reject(update, mismatch.get());
    } else {
      take(update, client, round);
    }
  }

  /** Masked metrics are a part of their own. */
  private int mostParts() {
    return manifest.segments().size() + (policy.privacy().kind() == Protection.Kind.MASKED ? 1 : 0);
  }

  /** The first segment that is not wanted, or -1. */
  private static int firstOutside(int[] segments, BitSet wanted) {
    return Arrays.stream(segments).filter(segment -> !wanted.get(segment)).findFirst().orElse(-1);
  }

  private static long bytesWith(Submission submission, RecordHeader.Update update) {
    return (submission == null ? 0 : submission.payloadBytes()) + update.payloadBytes();
  }

  private void take(RecordHeader.Update update, ClientCheckIn client, OpenRound round) {
    Submission submission =
        round
            .submissions()
            .computeIfAbsent(
                update.clientId(),
                id ->
                    new Submission(
                        update.planId(),
                        update.parts(),
                        update.samples(),
                        weights.of(update, client, round),
                        foldsByPart()));
    submission.add(update);
    state.notices.sessions().took(update.clientId(), update.session());
    if (update.tensors() != null) {
      submission.declare(update.tensors(), ClientSeeds.of(round.plan().seed(), update.clientId()));
    }
    state.ledger.open();
    if (submission.foldedByPart()) {
      fold(update.segments(), update.id(), submission, 1);
    }
    if (!submission.complete()) {
      return;
    }
    Optional<String> problem = state.features.uploads().contents().problem(submission, round);
    if (problem.isPresent()) {
      refuseWhole(update, submission, round, problem.get());
      return;
    }
    state.registry.answered(update.clientId());
    if (round.plan().evaluates()) {
      submission.order();
      round.updateCompleted(true);
      return;
    }
    // Every site reads the notices, and noise does not cover them.
    if (round.plan().training().noise() == null
        && submission.metrics().containsKey(SiteNotice.UNTRAINED_METRIC)) {
      state.notices.add(
          new SiteNotice(
              round.plan().round(),
              client.clientId(),
              SiteNotice.Kind.UNTRAINED,
              "fit trained nothing, but the update counts with its %s. A Python loop must train the model that it is given, and a Java trainer must return a trained copy"
                  .formatted(UpdateWeights.stated(submission, client))));
    }
    if (weights.isProvisional(client)) {
      state.registry.counted(client, submission.samples());
    }
    if (round != state.rounds.open()) {
      joinIfPossible(update.clientId(), round);
      return;
    }
    join(submission, round);
    if (submission.foldedByPart()) {
      submission.order();
    }
  }

  /**
   * Lets a complete update count in the open round.
   *
   * @param answered the round whose plan it answers
   */
  private void join(Submission submission, OpenRound answered) {
    OpenRound round = state.rounds.open();
    long updates = state.model.updates() + round.completed() - answered.baseUpdates();
    submission.join(
        round.completed(),
        aged.staleness(state.modelVersion() - answered.baseVersion(), updates),
        Math.max(round.maxWeight(), answered.maxWeight()));
    submission.discount(aged.discount(submission.staleness()));
    round.updateCompleted(answered == round);
    boolean waits =
        policy.aggregation().selection().isOn()
            || policy.aggregation().weighting().isOn()
            || aged.waitForTheLast();
    if (!submission.foldedByPart() && !waits) {
      scale(submission, NormLimits.early(clipping()));
      fold(submission);
    }
  }

  /**
   * Whether a part can be folded before the others are there: what it counts must not depend on
   * them, nor on the round in which the update is complete.
   */
  private boolean foldsByPart() {
    return !policy.aggregation().selection().isOn()
        && !policy.aggregation().weighting().isOn()
        && !policy.aggregation().clipping().isFixed()
        && policy.round().trigger().mostStaleness() == 0;
  }

  /** Lets complete updates that answer earlier plans take part in the round that has opened. */
  void joinComplete() {
    for (OpenRound earlier : state.earlier.all()) {
      for (String client : List.copyOf(earlier.awaited())) {
        Submission submission = earlier.submissions().get(client);
        if (submission != null && submission.complete()) {
          joinIfPossible(client, earlier);
        }
      }
    }
  }

  /**
   * Lets a complete update take part in the open round, if there is one that trains the same
   * blocks.
   *
   * @param earlier the round whose plan it answers
   */
  private void joinIfPossible(String clientId, OpenRound earlier) {
    OpenRound round = state.rounds.open();
    if (round == null || !round.segments().equals(earlier.segments())) {
      return;
    }
    Submission submission = earlier.submissions().remove(clientId);
    state.earlier.forget(clientId);
    round.submissions().put(clientId, submission);
    Optional.ofNullable(state.registry.get(clientId))
        .ifPresent(client -> state.notices.sessions().took(clientId, client.session()));
    join(submission, earlier);
  }

  /** Waits no longer for the answer of a client to an earlier plan. */
  void giveUp(String clientId) {
    OpenRound earlier = state.earlier.awaiting(clientId);
    if (earlier == null) {
      return;
    }
    Submission submission = earlier.submissions().remove(clientId);
    if (submission != null) {
      state.ledger.endOpen(Outcome.EXPIRED, submission.records());
    }
    state.earlier.forget(clientId);
  }

  /**
   * Waits no longer for those that have taken the longest.
   *
   * @param most clients that may be waited for
   */
  void giveUpBeyond(int most) {
    int over = state.earlier.clients() - most;
    for (OpenRound earlier : state.earlier.all()) {
      for (String client : List.copyOf(earlier.awaited())) {
        if (over-- <= 0) {
          return;
        }
        giveUp(client);
      }
    }
  }

  /** Lets a complete update take part in the round with the weight that it has, which may be 0. */
  private void fold(Submission submission) {
    submission.order();
    foldParts(submission, 1);
  }

  /** Takes back what was folded of an update that will not be complete. */
  void takeBack(Submission submission) {
    if (submission.foldedByPart()) {
      foldParts(submission, -1);
      submission.holdBack();
    }
  }

  /**
   * Has the updates of a round count as they are to, now that all are there. What is too large
   * beside the others is taken back and folded anew, scaled down: so a round of honest updates pays
   * nothing, and the order of arrival has no influence. What each has {@linkplain AgedUpdates#mix
   * for its age} is known.
   *
   * @param updates all that are complete, at least one
   * @return how many are too large
   */
  int settle(List<Submission> updates) {
    Clipping clipping = clipping();
    NormLimits limits = NormLimits.of(clipping, updates, state.pulls);
    int tooLarge = 0;
    for (Submission update : updates) {
      boolean anew =
          !clipping.isFixed() && (limits.scale(update) < 1 || limits.bufferScale(update) < 1);
      tooLarge += anew ? 1 : 0;
      if (!update.ordered()) {
        scale(update, limits);
        fold(update);
      } else if (anew) {
        foldParts(update, -1);
        scale(update, limits);
        foldParts(update, 1);
      }
    }
    if (policy.round().trigger().isContinuous()) {
      state.pulls.add(updates);
    }
    return tooLarge;
  }

  /** The job's noise is made for the clip of the open plan. */
  private Clipping clipping() {
    Plan plan = state.rounds.open().plan();
    return DifferentialPrivacy.isAddedByJob(plan)
        ? new ByNorm(plan.training().noise().clip())
        : policy.aggregation().clipping();
  }

  private void scale(Submission submission, NormLimits limits) {
    submission.scale(
        limits.scale(submission) * submission.discount(), limits.bufferScale(submission));
  }

  private void foldParts(Submission submission, int sign) {
    submission.received().forEach(part -> fold(part.segments(), part.id(), submission, sign));
  }

  /**
   * Forgets what a client has sent of an update that will not be completed: it began a new session,
   * and an update must not be put together from two trainings.
   */
  void forgetIncomplete(String clientId) {
    giveUp(clientId);
    OpenRound round = state.rounds.open();
    Submission submission = round == null ? null : round.submissions().get(clientId);
    if (submission == null || submission.complete()) {
      return;
    }
    takeBack(submission);
    state.ledger.endOpen(Outcome.EXPIRED, submission.records());
    round.submissions().remove(clientId);
  }

  /** All parts came and do not make a whole: each is refused, and the client may send again. */
  private void refuseWhole(
      RecordHeader.Update last, Submission submission, OpenRound round, String detail) {
    for (Submission.Part part : submission.received()) {
      output.reject(
          new RejectedRecord(
              Rejection.SEGMENTS_MISSING.name(),
              detail,
              topics.updates(),
              part.id().partition(),
              part.id().offset(),
              last.clientId(),
              last.planId(),
              part.id().equals(last.id()) ? last.prefix() : Bytes.EMPTY,
              null));
    }
    takeBack(submission);
    state.ledger.endOpen(Outcome.REJECTED, submission.records());
    round.submissions().remove(last.clientId());
    refusals.noteRefusal(
        last.clientId(), last.session(), last.planId(), Rejection.SEGMENTS_MISSING.name(), detail);
  }

  /**
   * Of an update that a selection has left out the buffers count, whose rule looks at all.
   *
   * @param sign 1, or −1 to take back
   */
  void fold(int[] segments, RecordId id, Submission submission, int sign) {
    for (int segment : segments) {
      if (manifest.segments().get(segment).role() == Role.BUFFER) {
        long weight = Math.max(1, submission.weight());
        state.model.orders().foldClipped(segment, id, sign * weight, 1, submission.bufferScale());
      } else if (submission.weight() > 0
          && submission.isClipped()
          && policy.encoding().reference() == Reference.WEIGHTS) {
        state
            .model
            .orders()
            .foldClipped(
                segment, id, sign * submission.weight(), submission.discount(), submission.clip());
      } else if (submission.weight() > 0) {
        state.model.orders().fold(segment, id, sign * submission.weight(), submission.scale());
      }
    }
  }
}
