// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.AggregationSummary;
import anabranch.protocol.message.Deliveries;
import anabranch.protocol.message.EarlierReceipt;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PooledCount;
import anabranch.protocol.message.Receipt;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.RoundReport.Cohort;
import anabranch.protocol.message.RoundReport.Timing;
import anabranch.protocol.message.UploadTerms;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.MetricSum;
import anabranch.udf.round.feature.DeferringFeature;
import anabranch.udf.round.feature.DifferentialPrivacy;
import anabranch.udf.round.feature.MetricPooling;
import anabranch.udf.round.feature.ProtectedRanges;
import anabranch.udf.round.feature.RoundFeature;
import anabranch.udf.round.feature.RoundVersions;
import anabranch.udf.round.ledger.Notes;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.notice.NormNotices;
import anabranch.udf.round.notice.UploadLimits;
import anabranch.udf.round.update.Contributions;
import anabranch.udf.round.update.HeldOutRows;
import anabranch.udf.round.update.Submission;
import java.time.Instant;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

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
  private final RoundVersions versions;
  private final BestVersion best;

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
    this.best = new BestVersion(manifest, policy, state);
    this.reporter = new RoundReporter(policy, state);
    this.versions =
        new RoundVersions(
            manifest,
            policy.downlink(),
            state.model,
            state.features,
            (segments, update) -> admission.fold(segments, update.unchanged(), update, 1));
  }

  /** The weighted means of what the clients of the newest completed round reported. */
  Map<String, Double> newestMetrics() {
    return newestMetrics;
  }

  /**
   * Replaces the plan of a masked round whose clients have asked for other segments, and returns
   * whether it has. The round keeps its number, seed and cohort, so clients need not train again.
   */
  boolean reopen(long now) {
    OpenRound round = state.rounds.open();
    Optional<BitSet> requested = state.features.uploads().requested(round);
    if (requested.isEmpty() || round.completed() < policy.round().quorum()) {
      return false;
    }
    if (!state.isRoundDue(policy)) {
      // Whoever has missed this deadline is not waited for a second time.
      reckonWithSilence(round, false);
    }
    expireAll(now);
    long planId = state.followingPlanId(round.plan().round(), policy);
    state.rounds.begin(
        round.reopened(UploadTerms.reopen(round.plan(), planId, requested.get()), manifest));
    state.rounds.open().reckonWithAll(state.registry);
    state.features.betweenSites().renew(state.rounds.open());
    return true;
  }

  /** Lets a feature make the open round wait, and returns whether one does. */
  boolean defer(long now) {
    OpenRound round = state.rounds.open();
    if (round.completed() < round.quorum(policy.round().quorum())) {
      return false;
    }
    Optional<DeferringFeature> waiting = state.features.defer(round, now);
    waiting.ifPresent(feature -> state.rounds.defer(feature.phase(), state.isRoundDue(policy)));
    return waiting.isPresent();
  }

  /**
   * Ends a plan that has got the cohort's pooled count, and returns whether it has. The round then
   * opens again with its number and seed. Without a count, it fails like any other round.
   */
  boolean closeCount(long now) {
    admission.judgeAllEarly(now);
    OpenRound round = state.rounds.open();
    if (!PooledCount.isAsked(round.plan())
        || round.completed() < policy.round().quorum()
        || state.features.masking().beforeClose(round, true).isPresent()
        || !state.features.counts().take(round)) {
      return false;
    }
    round.submissions().values().forEach(answer -> end(answer, true));
    state.rounds.end(true);
    state.rounds.reuseNumber();
    return true;
  }

  /** Closes the open round, completed if the quorum was reached and no feature objects. */
  Closed close(long now) {
    admission.judgeAllEarly(now);
    OpenRound round = state.rounds.open();
    Plan plan = round.plan();
    boolean byQuota = state.isRoundDue(policy);
    RoundOutcome byCount = outcome(round, round.completed());
    Optional<RoundFeature.Failure> failure =
        state.features.beforeClose(round, byCount == RoundOutcome.COMPLETED);
    RoundOutcome outcome = failure.map(RoundFeature.Failure::outcome).orElse(byCount);
    boolean success = outcome == RoundOutcome.COMPLETED;
    Mixing mixing = success ? mix(round) : null;
    String shortStep = success ? ProtectedRanges.shortStep(plan, round.complete()) : "";
    String advice =
        success ? CompressionAdvice.note(round, policy, manifest, state.registry.size(), now) : "";
    String clipped = success ? settle(round) : "";
    Deliveries deliveries = reporter.deliveries(round);
    AggregationSummary aggregation = reporter.aggregation(round);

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
    Endings endings = endUpdates(round, success);

    Contributions contributions = Contributions.NONE;
    List<Integer> published = List.of();
    Map<String, MetricSum> sums = success ? state.features.metrics().sums(round) : Map.of();
    if (success) {
      contributions =
          Contributions.of(
              endings.folded(), plan, manifest, policy.similarity(), heldOutRows(), sums);
      if (PooledCount.isOn(plan)) {
        long weight = state.features.metrics().weight(round).orElseThrow();
        contributions = contributions.withPooledWeight(weight);
        state.model.orders().weighSteps(weight);
      }
      published = commit(round, mixing, contributions, now);
      state.model.orders().weighSteps(null);
    } else {
      round.segments().stream().forEach(state.model.orders()::discard);
    }
    endings.earlier().addAll(carryOver(round, mostStaleness));
    state.rounds.close(endings.weights(), byQuota, now);

    String note =
        Notes.join(
            clipped,
            state.notices.close(endings.folded().keySet()),
            state.features.uploads().note(round),
            failure.map(RoundFeature.Failure::note).orElse(""),
            shortStep,
            advice,
            UploadLimits.note(round),
            success ? MetricPooling.note(round, sums) : "",
            best.warning(plan, contributions),
            alarms(contributions));
    return new Closed(
        new RoundReceipts(
            plan.planId(),
            plan.round(),
            outcome,
            endings.receipts(),
            endings.earlier(),
            plan.draw() != null),
        reporter
            .report(round, outcome, note, contributions, mixing, now)
            .with(deliveries, aggregation)
            .withWarning(RoundReport.SLOW_TRANSFERS, advice)
            .withWarning(RoundReport.MISSING_METRIC, best.warning(plan, contributions)),
        published);
  }

  private HeldOutRows heldOutRows() {
    return new HeldOutRows(
        client -> Math.min(state.registry.sampleLimit(client), policy.round().maxSamples()),
        policy.round().maxWeightRatio());
  }

  /** What became of the updates of a round. */
  private record Endings(
      List<Receipt> receipts, List<EarlierReceipt> earlier, SortedMap<String, Submission> folded) {

    Map<String, Long> weights() {
      Map<String, Long> weights = new TreeMap<>();
      folded.forEach((client, update) -> weights.put(client, update.weight()));
      return weights;
    }
  }

  private Endings endUpdates(OpenRound round, boolean success) {
    Endings endings = new Endings(new ArrayList<>(), new ArrayList<>(), new TreeMap<>());
    for (Map.Entry<String, Submission> entry : round.submissions().entrySet()) {
      String client = entry.getKey();
      Submission submission = entry.getValue();
      if (success && !submission.complete()) {
        admission.takeBack(submission);
      }
      submission.holdBack();
      if (round.awaited().contains(client)) {
        continue;
      }
      Outcome end = end(submission, success);
      if (end == Outcome.FOLDED) {
        endings.folded().put(client, submission);
      }
      if (submission.planId() == round.plan().planId()) {
        endings.receipts().add(new Receipt(client, end));
      } else {
        endings.earlier().add(new EarlierReceipt(client, submission.planId(), end));
      }
    }
    round.awaited().forEach(client -> endings.receipts().add(new Receipt(client, Outcome.AWAITED)));
    addRefused(round, endings.receipts());
    return endings;
  }

  /** Makes the next version, and returns the blocks of which something is published. */
  private List<Integer> commit(
      OpenRound round, Mixing mixing, Contributions contributions, long now) {
    Plan plan = round.plan();
    best.keepIfBest(round, contributions, now);
    state.model.advance(round.completed());
    state
        .stages()
        .roundCompleted(
            state.modelVersion(),
            plan.assignment().stage(),
            contributions.nhsic(),
            plan.training().batchSize());
    newestMetrics = contributions.metrics();
    boolean last = state.control.endsWith(policy.round(), state.modelVersion());
    List<Integer> published = versions.publish(round, mixing, last, state.control.isPaused(), now);
    state.features.onCommit(new RoundFeature.Commit(round, contributions.metrics(), last));
    state.traffic.addAggregated(contributions.payloadBytes(), contributions.denseBytes());
    return published;
  }

  /** Keeps waiting for answers that can still count, and returns receipts for those that cannot. */
  private List<EarlierReceipt> carryOver(OpenRound round, int mostStaleness) {
    if (!round.awaited().isEmpty()) {
      round.submissions().keySet().retainAll(round.awaited());
      state.earlier.add(round);
    }
    List<EarlierReceipt> expired = expireEarlier(mostStaleness);
    if (round.completed() > 0) {
      expired.forEach(receipt -> letPass(receipt.clientId(), true));
    }
    return expired;
  }

  /** Applies clipping, tells the affected sites, and returns a note for the report. */
  private String settle(OpenRound round) {
    NormNotices notices = new NormNotices(state.notices);
    if (policy.aggregation().isUnguarded()) {
      notices.addOutliers(round, state.pulls, state.modelVersion());
    }
    int tooLarge = admission.settle(round.complete());
    // The job's noise does not cover who was clipped.
    if (!DifferentialPrivacy.isAddedByJob(round.plan())) {
      notices.addClipped(round, policy.aggregation().clipping());
    }
    return tooLarge == 0
        ? ""
        : ("%d of %d updates scaled down by aggregation.clipping: too large compared"
                + " with the others")
            .formatted(tooLarge, round.completed());
  }

  /** Closes an evaluation round. Who still answers an earlier plan is awaited as before. */
  Closed closeEvaluation(long now) {
    admission.judgeAllEarly(now);
    OpenRound round = state.rounds.open();
    Plan plan = round.plan();
    boolean byQuota = state.isRoundDue(policy);
    RoundOutcome outcome = outcome(round, round.completed());
    boolean success = outcome == RoundOutcome.EVALUATED;
    Optional<RoundFeature.Failure> unopened = state.features.masking().beforeClose(round, success);
    Map<String, MetricSum> sums = success ? state.features.metrics().sums(round) : Map.of();
    Deliveries deliveries = reporter.deliveries(round);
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
          Contributions.of(
              round.submissions(), plan, manifest, /* similarity= */ false, null, sums);
      if (new UpdateWeights(policy, state).arePooled(List.copyOf(round.cohort()))) {
        contributions = contributions.withoutWeights();
      }
      best.keepIfBest(round, contributions, now);
      Map<String, Double> metrics = new TreeMap<>(newestMetrics);
      metrics.putAll(contributions.metrics());
      newestMetrics = metrics;
    }
    state.control.evaluated(state.modelVersion());
    state.rounds.end(byQuota);
    String note = success && contributions.metrics().isEmpty() ? "no client holds out samples" : "";
    return new Closed(
        new RoundReceipts(plan.planId(), plan.round(), outcome, receipts, List.of(), false),
        reporter
            .report(
                round,
                outcome,
                Notes.join(
                    note,
                    unopened
                        .map(RoundFeature.Failure::note)
                        .orElse(success ? MetricPooling.note(round, sums) : ""),
                    best.warning(plan, contributions),
                    state.notices.close(success ? round.submissions().keySet() : Set.of())),
                contributions,
                null,
                now)
            .with(deliveries, reporter.aggregation(round))
            .withWarning(RoundReport.MISSING_METRIC, best.warning(plan, contributions)),
        List.of());
  }

  /** Completes the receipts of a round, and sorts them. */
  private static void addRefused(OpenRound round, List<Receipt> receipts) {
    round.refused().stream()
        .filter(client -> !round.submissions().containsKey(client))
        .forEach(client -> receipts.add(new Receipt(client, Outcome.REJECTED)));
    receipts.sort(Comparator.comparing(Receipt::clientId));
  }

  /** Plain words alone, since clients choose them. */
  private static String alarms(Contributions contributions) {
    return contributions.metrics().entrySet().stream()
        .filter(metric ->
            metric.getKey().matches(MethodTerms.ALARM + "[a-z]+") && metric.getValue() > 0)
        .map(metric ->
            "clients are %s: see docs/methods.md"
                .formatted(metric.getKey().substring(MethodTerms.ALARM.length())))
        .sorted()
        .findFirst()
        .orElse("");
  }

  /** How far the updates move the model. */
  private Mixing mix(OpenRound round) {
    return state
        .features
        .mix(round, () -> policy.agedUpdates().mix(round.complete()))
        .withDamping(policy.aggregation().damping());
  }

  /**
   * How many times the next cohort is to be doubled because too few of this one have answered: in
   * one like it there may be nobody else.
   */
  private int more(OpenRound round) {
    if (state.features.betweenSites().isOn()) {
      // A larger cohort would only have more sites that must all answer.
      return 0;
    }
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
        .filter(client -> {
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
    state.features.onAbort();
    admission.judgeAllEarly(now);
    state.rounds.open().submissions().values().forEach(submission -> end(submission, false));
    state.rounds.open().segments().stream().forEach(state.model.orders()::discard);
    state.rounds.end(false);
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
