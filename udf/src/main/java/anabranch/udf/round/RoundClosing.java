// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.EarlierReceipt;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.Receipt;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.RoundReport.Cohort;
import anabranch.protocol.message.RoundReport.Timing;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.udf.message.Order;
import anabranch.udf.round.ledger.Notes;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.lifecycle.Phase;
import anabranch.udf.round.update.Contributions;
import anabranch.udf.round.update.Submission;
import anabranch.udf.version.DownlinkPolicy;
import anabranch.udf.version.Versions;
import java.time.Instant;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;

/** Ends the open round: orders, receipts, versions and the report. */
final class RoundClosing {

  /**
   * What a closed round leaves to be announced.
   *
   * @param receipts of its cohort
   * @param report without what only the seal knows
   * @param awaited blocks whose new version must be out first
   */
  record Closed(RoundReceipts receipts, RoundReport report, List<Integer> awaited) {}

  private final ModelManifest manifest;
  private final FederationPolicy policy;
  private final CoordinatorState state;
  private final Admission admission;
  private final RoundReporter reporter;

  private Map<String, Double> newestMetrics = Map.of();

  RoundClosing(
      ModelManifest manifest,
      FederationPolicy policy,
      CoordinatorState state,
      Admission admission) {
    this.manifest = manifest;
    this.policy = policy;
    this.state = state;
    this.admission = admission;
    this.reporter = new RoundReporter(policy, state);
  }

  /** The weighted means of what the clients of the newest completed round reported. */
  Map<String, Double> newestMetrics() {
    return newestMetrics;
  }

  /**
   * Has the updates of the open round compared with each other, if their selection waits for that.
   * Nothing more is admitted.
   *
   * @return whether it was so; {@link #select} follows when the comparison is complete, then {@link
   *     #close}
   */
  boolean beginSelection(long now) {
    OpenRound round = state.rounds.open();
    if (!policy.aggregation().selection().isOn() || round.completed() < policy.round().quorum()) {
      return false;
    }
    Plan plan = round.plan();
    state.rounds.defer(Phase.SELECTING, state.isRoundDue(policy));
    BitSet parameters = new BitSet();
    round.segments().stream()
        .filter(segment -> manifest.segments().get(segment).role() != Role.BUFFER)
        .forEach(parameters::set);
    state.comparison = new UpdateComparison(plan.planId(), round.completed(), parameters);
    compare(now);
    return true;
  }

  /**
   * Settles whose updates are in a masked sum. Nothing more is admitted.
   *
   * @return whether openers are to be asked; {@link #close} follows when they have answered
   */
  boolean beginUnmasking() {
    OpenRound round = state.rounds.open();
    if (policy.privacy().kind() != Protection.Kind.MASKED
        || round.completed() < policy.round().quorum()) {
      return false;
    }
    state.rounds.defer(Phase.UNMASKING, state.isRoundDue(policy));
    state.unmasking = new Unmasking(round);
    return true;
  }

  /** Returns why the masks stay on, if there are any that do; else empty. */
  private String endUnmasking() {
    Unmasking unmasking = state.unmasking;
    if (unmasking == null) {
      return "";
    }
    state.unmasking = null;
    unmasking.end(state.model.orders(), state.ledger, manifest);
    return unmasking.isOpened() ? "" : unmasking.note();
  }

  /** Asks the segments of whose part of the comparison nothing was heard. */
  void compare(long now) {
    OpenRound round = state.rounds.open();
    state.comparison.ask();
    state.comparison.unheard().stream()
        .forEach(
            segment ->
                state
                    .model
                    .orders()
                    .compare(
                        segment,
                        round.plan().planId(),
                        round.complete().stream().map(update -> update.payloadOf(segment)).toList(),
                        now));
  }

  /** Gives every update the weight that the selection chooses. */
  void select() {
    List<Submission> updates = state.rounds.open().complete();
    long[] weights =
        policy
            .aggregation()
            .selection()
            .choose(
                state.comparison.products(),
                updates.stream().mapToLong(Submission::weight).toArray());
    for (int i = 0; i < weights.length; i++) {
      updates.get(i).select(weights[i]);
    }
    state.comparison = null;
  }

  /** Closes the open round, completed if the quorum was reached. */
  Closed close(long now) {
    admission.judgeAllEarly(now);
    OpenRound round = state.rounds.open();
    Plan plan = round.plan();
    int completed = round.completed();
    boolean byQuota = state.isRoundDue(policy);
    boolean lost = state.isRoundLost(policy);
    state.unmaskingSupport.learnFrom(state.unmasking);
    String unopened = endUnmasking();
    RoundOutcome outcome = unopened.isEmpty() ? outcome(round, completed) : RoundOutcome.NOT_OPENED;
    Weighting weighting = new Weighting(policy.aggregation().weighting(), state.notices);
    String gap = outcome == RoundOutcome.COMPLETED ? weighting.compute(round) : "";
    gap = outcome == RoundOutcome.COMPLETED && gap.isEmpty() ? state.epoch.close(round) : gap;
    outcome = gap.isEmpty() ? outcome : RoundOutcome.ABANDONED;
    boolean success = outcome == RoundOutcome.COMPLETED;
    Mixing mixing =
        success
            ? weighting.apply(round, mix(round)).withDamping(policy.aggregation().damping())
            : null;
    String shortStep = success ? ProtectedRanges.shortStep(plan, round.complete()) : "";
    int tooLarge = success ? settle(round) : 0;
    Map<String, Long> admitted = new TreeMap<>();
    List<Receipt> receipts = new ArrayList<>();
    List<EarlierReceipt> earlier = new ArrayList<>();
    TreeMap<String, Submission> folded = new TreeMap<>();
    // Behind the last round there is none in which an answer could count.
    int mostStaleness =
        success && state.control.endsWith(policy.round(), state.modelVersion() + 1)
            ? 0
            : policy.round().trigger().mostStaleness();
    if (mostStaleness > 0) {
      round.awaited().addAll(stillAnswering(round));
    }
    reckonWithSilence(round, byQuota);
    if (success) {
      state.backoff.shrinkCohort();
    } else {
      state.backoff.growCohort(more(round));
    }
    round
        .submissions()
        .forEach(
            (client, submission) -> {
              if (success && !submission.complete()) {
                admission.takeBack(submission);
              }
              submission.holdBack();
              if (round.awaited().contains(client)) {
                return;
              }
              Outcome end = end(submission, success);
              if (end == Outcome.FOLDED) {
                folded.put(client, submission);
                admitted.put(client, submission.weight());
              }
              if (submission.planId() == plan.planId()) {
                receipts.add(new Receipt(client, end));
              } else {
                earlier.add(new EarlierReceipt(client, submission.planId(), end));
              }
            });
    round.awaited().forEach(client -> receipts.add(new Receipt(client, Outcome.AWAITED)));
    addRefused(round, receipts);
    List<Integer> awaited = List.of();
    Contributions contributions =
        success
            ? Contributions.of(folded, plan, manifest, policy.similarity())
            : Contributions.NONE;
    if (success) {
      keepIfBest(plan, contributions, now);
      state.model.advance(completed);
      state.releases.folded(plan, folded.keySet());
      state
          .stages()
          .roundCompleted(
              state.modelVersion(),
              plan.assignment().stage(),
              contributions.nhsic(),
              plan.training().batchSize());
      newestMetrics = contributions.metrics();
      Double similarity = contributions.metrics().get(Contributions.SIMILARITY);
      state.work =
          similarity == null ? state.work : policy.round().work().next(state.work, similarity);
      awaited = publishVersions(round, mixing, now);
      new Averaging(manifest, policy, state).add();
      state.traffic.addAggregated(contributions.payloadBytes(), contributions.denseBytes());
    } else {
      round.segments().stream().forEach(state.model.orders()::discard);
    }
    if (!round.awaited().isEmpty()) {
      round.submissions().keySet().retainAll(round.awaited());
      state.earlier.add(round);
    }
    List<EarlierReceipt> expired = expireEarlier(mostStaleness);
    if (completed > 0) {
      expired.forEach(receipt -> letPass(receipt.clientId(), true));
    }
    earlier.addAll(expired);
    state.rounds.close(admitted, byQuota, now);
    String clipped =
        tooLarge == 0
            ? ""
            : "%d of %d updates scaled down by aggregation.clipping: too large beside the others"
                .formatted(tooLarge, completed);
    RoundReport report =
        reporter.report(
            round,
            outcome,
            Notes.join(
                clipped,
                state.notices.close(folded.keySet()),
                new OlderClients(manifest, policy, state)
                    .note(round, outcome == RoundOutcome.QUORUM_MISSED && !lost),
                unopened,
                gap,
                shortStep,
                alarms(contributions)),
            contributions,
            mixing,
            now);
    return new Closed(
        new RoundReceipts(
            plan.planId(), plan.round(), outcome, receipts, earlier, plan.draw() != null),
        report,
        awaited);
  }

  /** Applies clipping and reports it; returns how many updates were too large beside the others. */
  private int settle(OpenRound round) {
    NormNotices notices = new NormNotices(policy, state);
    notices.addOutliers(round);
    int tooLarge = admission.settle(round.complete());
    notices.addClipped(round);
    return tooLarge;
  }

  /** Closes an evaluation round. Who still answers an earlier plan is awaited as before. */
  Closed closeEvaluation(long now) {
    admission.judgeAllEarly(now);
    OpenRound round = state.rounds.open();
    Plan plan = round.plan();
    boolean byQuota = state.isRoundDue(policy);
    RoundOutcome outcome = outcome(round, round.completed());
    boolean success = outcome == RoundOutcome.EVALUATED;
    reckonWithSilence(round, byQuota);
    EvaluationRounds.boundWeights(round.complete(), policy.round().maxWeightRatio());
    List<Receipt> receipts = new ArrayList<>();
    round
        .submissions()
        .forEach((client, answer) -> receipts.add(new Receipt(client, end(answer, success))));
    addRefused(round, receipts);
    Contributions contributions = Contributions.NONE;
    if (success) {
      contributions =
          Contributions.of(round.submissions(), plan, manifest, /* similarity= */ false);
      keepIfBest(plan, contributions, now);
      Map<String, Double> metrics = new TreeMap<>(newestMetrics);
      metrics.putAll(contributions.metrics());
      newestMetrics = metrics;
    }
    state.control.evaluated(state.modelVersion());
    state.rounds.end(byQuota);
    String note = success && contributions.metrics().isEmpty() ? "no client holds out samples" : "";
    return new Closed(
        new RoundReceipts(plan.planId(), plan.round(), outcome, receipts, List.of(), false),
        reporter.report(
            round,
            outcome,
            Notes.join(
                note, state.notices.close(success ? round.submissions().keySet() : Set.of())),
            contributions,
            null,
            now),
        List.of());
  }

  /** Completes the receipts of a round, and sorts them. */
  private static void addRefused(OpenRound round, List<Receipt> receipts) {
    round.refused().stream()
        .filter(client -> !round.submissions().containsKey(client))
        .forEach(client -> receipts.add(new Receipt(client, Outcome.REJECTED)));
    receipts.sort(Comparator.comparing(Receipt::clientId));
  }

  /**
   * Whether what clients have measured in a round says which version is the best. Only the last
   * stage's network is the model, once it has been trained. Evaluations ask other clients than
   * rounds that train, so one kind judges; where some are always at work they ask too few.
   */
  private boolean judges(Plan plan) {
    if (policy.round().evaluation().isRegular() && policy.round().trigger().mostStaleness() == 0) {
      return plan.evaluates()
          && state.model.blocks().get(Collections.max(manifest.deployedBlocks())).version() > 0;
    }
    return !plan.evaluates()
        && plan.assignment().stage() == policy.schedule().stages(manifest).size();
  }

  /** Before the step: clients have measured the version that they got. */
  private void keepIfBest(Plan plan, Contributions contributions, long now) {
    if (judges(plan)) {
      OptionalInt slot =
          state.control.measured(
              policy.round().stop(), state.modelVersion(), contributions.metrics());
      if (slot.isPresent() && manifest.encryption() == null) {
        manifest
            .segments()
            .forEach(
                segment ->
                    state
                        .model
                        .orders()
                        .publishBest(segment, state.modelVersion(), slot.getAsInt(), now));
      }
    }
  }

  /** Plain words alone, since clients choose them. */
  private static String alarms(Contributions contributions) {
    return contributions.metrics().entrySet().stream()
        .filter(
            metric ->
                metric.getKey().matches(MethodTerms.ALARM + "[a-z]+") && metric.getValue() > 0)
        .map(
            metric ->
                "clients are %s: see docs/methods.md"
                    .formatted(metric.getKey().substring(MethodTerms.ALARM.length())))
        .sorted()
        .findFirst()
        .orElse("");
  }

  /** How far the updates move the model, and what the clients of the next round are told. */
  private Mixing mix(OpenRound round) {
    List<Submission> updates = round.complete();
    if (state.innovation == null) {
      return MethodEpoch.mixing(round.plan().training())
          .orElseGet(() -> policy.agedUpdates().mix(updates));
    }
    double recalled = state.innovation.recalled();
    state.innovation =
        policy
            .cohort()
            .sampling()
            .nextInnovation(state.innovation, updates.stream().map(Submission::metrics).toList());
    return new Mixing(1, 0, recalled);
  }

  /**
   * How many times the next cohort is to be doubled because too few of this one have answered: in
   * one like it there may be nobody else.
   */
  private int more(OpenRound round) {
    int cohort = round.cohort().size();
    // A round that closes early has not heard from those who would have answered.
    int answers = state.isRoundLost(policy) ? round.stillPossible() : round.completed();
    // Where nobody answers, clients may be cut off. When they are back, not all need to train.
    boolean cutOff = answers == 0 && cohort >= CohortLimits.MOST_NAMED;
    if (cohort >= round.eligible() || answers >= policy.round().quorum() || cutOff) {
      return 0;
    }
    return 2 * answers < policy.round().quorum() ? 2 : 1;
  }

  /** Notes who has not answered, unless nobody has: the plan may have reached no one. */
  private void reckonWithSilence(OpenRound round, boolean byQuota) {
    if (state.isRoundLost(policy)) {
      // The others were not given their time.
      round.refused().forEach(client -> letPass(client, false));
      return;
    }
    if (round.completed() == 0 || round.completed() == round.cohort().size()) {
      return;
    }
    for (String client : round.cohort()) {
      Submission submission = round.submissions().get(client);
      boolean answered = submission != null && submission.complete();
      if (!answered && !round.awaited().contains(client)) {
        letPass(client, !byQuota);
      }
    }
  }

  private void letPass(String clientId, boolean hadTime) {
    state.registry.letPass(clientId, hadTime, policy.leastClients());
  }

  /** Clients of the cohort whose answers may count in a later round. */
  private List<String> stillAnswering(OpenRound round) {
    return round.cohort().stream()
        .filter(client -> state.registry.get(client) != null)
        .filter(client -> !round.refused().contains(client))
        .filter(
            client -> {
              Submission submission = round.submissions().get(client);
              return submission == null || !submission.complete();
            })
        .toList();
  }

  /**
   * Waits no longer for answers that would lie too far behind in the next round. Failed rounds
   * count as well, though they make no version: who never answers is not awaited for ever.
   */
  private List<EarlierReceipt> expireEarlier(int mostStaleness) {
    List<EarlierReceipt> expired = new ArrayList<>();
    for (OpenRound earlier : state.earlier.all()) {
      if (earlier.roundsTo(state.rounds.number() + 1) > mostStaleness) {
        for (String client : List.copyOf(earlier.awaited())) {
          admission.giveUp(client);
          expired.add(new EarlierReceipt(client, earlier.plan().planId(), Outcome.EXPIRED));
        }
      }
    }
    return expired;
  }

  /** Ends the open round without a trace in the model. */
  void expireAll(long now) {
    endUnmasking();
    admission.judgeAllEarly(now);
    state.rounds.open().submissions().values().forEach(submission -> end(submission, false));
    state.rounds.open().segments().stream().forEach(state.model.orders()::discard);
    state.rounds.end(false);
    state.comparison = null;
    expireAllEarlier();
  }

  /** What answers an earlier plan does not count any more. */
  void expireAllEarlier() {
    for (OpenRound earlier : state.earlier.all()) {
      List.copyOf(earlier.awaited()).forEach(admission::giveUp);
    }
  }

  private RoundOutcome outcome(OpenRound round, int completed) {
    if (completed >= round.quorum(policy.round().quorum())) {
      return round.plan().evaluates() ? RoundOutcome.EVALUATED : RoundOutcome.COMPLETED;
    }
    boolean othersHadTime =
        !state.isRoundLost(policy) || round.refused().containsAll(round.cohort());
    return round.submissions().isEmpty() && !round.refused().isEmpty() && othersHadTime
        ? RoundOutcome.ALL_REJECTED
        : RoundOutcome.QUORUM_MISSED;
  }

  /** Records of an update end. */
  private Outcome end(Submission submission, boolean success) {
    Outcome outcome = Outcome.EXPIRED;
    if (submission.ordered() && success) {
      // What a selection left out was sound, and not needed.
      outcome = submission.weight() > 0 ? Outcome.FOLDED : Outcome.SURPLUS;
    }
    state.ledger.endOpen(outcome, submission.records());
    return outcome;
  }

  /** Returns the blocks of which something is published. */
  private List<Integer> publishVersions(OpenRound round, Mixing mixing, long now) {
    Plan plan = round.plan();
    DownlinkPolicy downlink = policy.downlink();
    boolean last = state.control.endsWith(policy.round(), state.modelVersion());
    Function<Segment, Order.Perturbation> noise =
        state.noise.close(round, manifest, policy.privacy().adaptiveClip());
    TreeSet<Integer> published = new TreeSet<>(plan.assignment().trainBlocks());
    for (int block : plan.assignment().trainBlocks()) {
      state.model.step(
          Versions.next(
              state.model.blocks().get(block),
              manifest.ring(),
              downlink,
              last || state.control.isPaused(),
              now),
          mixing.damped() ? mixing.ofBlock(round.shareOf(manifest.segmentsOf(block))) : mixing,
          noise);
    }
    if (last) {
      // What was not trained is left whole as well: nobody will be there to do it later.
      for (BlockVersion block : List.copyOf(state.model.blocks())) {
        if (!block.isWhole()) {
          published.add(block.block());
          state.model.publishInFull(block.block(), downlink);
        }
      }
    }
    return List.copyOf(published);
  }

  /**
   * The report of a round that never opened a plan, or whose plan came to nothing.
   *
   * @param plan null if none was opened
   */
  Closed withoutResult(
      RoundOutcome outcome, Plan plan, int eligible, String note, long openedAt, long now) {
    List<EarlierReceipt> earlier = expireEarlier(policy.round().trigger().mostStaleness());
    RoundReport report =
        reporter.report(
            state.rounds.number(),
            state.stages().current(),
            outcome,
            Notes.join(note, state.notices.close(Set.of())),
            plan,
            new Cohort(
                eligible,
                policy.round().quorum(),
                plan == null ? List.of() : plan.cohort(),
                state.earlier.clients()),
            new Timing(Instant.ofEpochMilli(openedAt), null, null, Instant.ofEpochMilli(now), null),
            Contributions.NONE,
            null);
    long planId = plan == null ? 0 : plan.planId();
    return new Closed(
        new RoundReceipts(planId, state.rounds.number(), outcome, List.of(), earlier, false),
        report,
        List.of());
  }
}
