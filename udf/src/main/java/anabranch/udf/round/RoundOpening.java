// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.codec.SplitMix64;
import anabranch.protocol.lowrank.LowRankSum;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.Assignment;
import anabranch.protocol.message.BlockGrid;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.PooledCount;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.Span;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.message.UploadTerms;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Stage;
import anabranch.protocol.privacy.EncryptedSlices;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.privacy.MaskWords;
import anabranch.protocol.privacy.MaskedBuffers;
import anabranch.protocol.privacy.MaskedParameters;
import anabranch.protocol.privacy.SparseSum;
import anabranch.udf.aggregation.Bands;
import anabranch.udf.aggregation.DownlinkFeedback;
import anabranch.udf.message.RoundTerms;
import anabranch.udf.privacy.PrivacyPolicy;
import anabranch.udf.round.feature.ProtectedRanges;
import anabranch.udf.round.ledger.Notes;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.method.ScaffoldShare;
import anabranch.udf.round.update.Quartile;
import anabranch.udf.stage.Spans;
import anabranch.udf.stage.curriculum.Curriculum;
import anabranch.udf.version.DownlinkPolicy;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/** Makes the plan of a new round: who, what, with which weights, on which grid. */
final class RoundOpening {

  private final ModelManifest manifest;
  private final FederationPolicy policy;
  private final Spans spans;
  private final CoordinatorState state;

  RoundOpening(
      ModelManifest manifest, FederationPolicy policy, Spans spans, CoordinatorState state) {
    this.spans = spans;
    this.manifest = manifest;
    this.policy = policy;
    this.state = state;
  }

  /**
   * Draws a cohort and opens the next round.
   *
   * @param fit the stage that it trains, and who can
   * @param now in milliseconds since 1970
   */
  OpenRound open(Eligibility.Fit fit, long now) {
    List<ClientCheckIn> eligible = fit.eligible();
    Stage stage = state.stages().stage(fit.stage());
    List<Integer> trained = stage.trainBlocks();
    Curriculum.Weights weights =
        state.stages().weights(fit.stage(), state.rollbacks.completedRounds(state.modelVersion()));
    long round = state.rounds.number() + 1;
    long seed = roundSeed(round);
    // Masks between sites cancel only in the whole cohort, so it has no spare sites.
    boolean isExact = state.features.betweenSites().isOn();
    int wanted = isExact ? policy.round().quorum() : wanted(eligible, now);
    int affordable = isExact ? wanted : mostAnswering(fit) - state.earlier.clients();
    CohortDraw drawn =
        CohortDraw.of(
            policy,
            eligible,
            state.registry.silent(),
            Math.min(wanted, affordable),
            affordable,
            round,
            seed);
    List<String> cohort = drawn.clientIds();
    long maxWeight =
        state.earlier.all().stream()
            .mapToLong(OpenRound::maxWeight)
            .filter(weight -> weight != UpdateWeights.UNKNOWN)
            .reduce(maxWeight(cohort), Math::max);
    boolean isPooled = new UpdateWeights(policy, state).arePooled(cohort);
    long pooled = state.features.counts().totalOf(cohort);
    // The ranges only have to hold the sum, so the mean weight can stand for the largest one.
    long planned = isPooled ? Math.max(0, pooled - 1) / cohort.size() + 1 : maxWeight;
    long greatest = policy.aggregation().selection().greatestWeight(planned);
    int contributions = cohort.size() + state.earlier.clients();
    List<Span> divided =
        spans.divide(
            cohort.stream().mapToLong(id -> state.registry.get(id).memoryBytes()),
            state.modelVersion());
    ProtectedRanges ranges = state.features.masking().ranges(trained);
    TrainingSettings training =
        state.grids.declare(
            ranges.in(
                PlanExtras.withMaxDeadline(
                    state.rollbacks.declare(
                        ScaffoldShare.derive(
                            EncryptedSlices.withTurn(policy.training(), state.modelVersion()),
                            Math.min(cohort.size(), policy.cohort().size()),
                            eligible.size())),
                    policy.round().deadline(),
                    policy.round().maxDeadline())),
            policy,
            contributions);
    training = MaskWords.declare(training, policy.privacy().protection(), manifest);
    if (policy.downlink() != null) {
      training = PlanExtras.withDownlink(training, policy.downlink().encoding().preset());
    }
    String layoutNote = "";
    if (policy.isLowRank()) {
      layoutNote = state.layouts.noteOnOpening(SharedLowRank.of(policy.encoding()).orElseThrow());
      training =
          LowRankSum.declare(
              training,
              isPooled ? Math.max(1, pooled) : totalWeight(cohort, maxWeight, cohort.size()),
              policy.bounds().parameters(),
              // A round may have failed because the directions are no longer on their topic.
              state.backoff.failuresInRow() == 0,
              SharedLowRank.EXACT_LAYOUT);
    } else {
      state.layouts.startFresh();
    }
    if (trained.stream().anyMatch(block -> ExactSum.isSummed(manifest, block))
        && policy.round().quorum() >= cohort.size()) {
      training = training.withExtra(ExactSum.WHOLE_COHORT, "true");
    }
    training =
        state
            .features
            .uploads()
            .declare(
                state.features.addTerms(training, cohort), cohort, policy.aggregation().rule());
    Plan plan =
        new Plan(
            state.rounds.planId(state.incarnation(), round, policy.settings()),
            state.rounds.lastPlanId(),
            round,
            drawn.draw() == null ? cohort : List.of(),
            new Assignment(
                trained,
                stage.holdBlocks(),
                fit.stage(),
                weights.lambda(),
                weights.gamma(),
                fit.requiredMemoryBytes(),
                divided),
            seed,
            policy.round().deadline().toMillis(),
            isPooled ? PooledCount.declare(training, pooled) : training,
            policy.encoding().withoutFrozenBlocks(manifest),
            trained.stream()
                .map(b ->
                    state.grids.of(
                        manifest.blocks().get(b), policy, greatest, contributions, ranges))
                .toList(),
            // Who hides an update weighs it, and has to come to the weight that it has here.
            policy.clientsWeigh() ? planned : policy.round().maxSamples(),
            drawn.draw(),
            policy.cohort().restMillis(eligible.size(), state.rounds.lastRoundMillis()),
            policy
                .privacy()
                .forPlan(isPooled ? Math.max(1, pooled) : totalWeight(cohort, maxWeight)));
    String clamped =
        affordable < wanted
            ? "cohort clamped from %d to %d: limited by the heap for comparing updates, or by the size of an announcement"
                .formatted(wanted, affordable)
            : "";
    RequiredProtocol.notify(state, round);
    begin(plan, state.grids.bands(policy, contributions));
    return new OpenRound(
        plan,
        cohort,
        now,
        state.modelVersion(),
        state.model.updates(),
        eligible.size(),
        hasUncounted(cohort) ? UpdateWeights.UNKNOWN : maxWeight,
        Notes.join(
            fit.note(),
            clamped,
            ranges.note(),
            layoutNote,
            untrainable(divided),
            policy.privacy().protection().clip() > 0 ? "clipped by clients, unchecked" : ""),
        manifest);
  }

  private boolean hasUncounted(List<String> cohort) {
    return cohort.stream()
        .map(state.registry::get)
        .anyMatch(new UpdateWeights(policy, state)::isProvisional);
  }

  /** Tells of blocks that are too much for the richest client of the cohort. */
  private String untrainable(List<Span> divided) {
    List<Integer> beyond =
        divided.isEmpty() ? List.of() : spans.beyond(divided.get(0).requiredMemoryBytes());
    return beyond.isEmpty()
        ? ""
        : "no client in the cohort has the memory for the blocks " + beyond;
  }

  /**
   * Twice as many for each doubling that failed rounds have left. Where clients train without a
   * break it is the places that are free: who has taken longer than a round may has lost its own.
   */
  private int wanted(List<ClientCheckIn> eligible, long now) {
    long drawn = (long) policy.cohort().drawn(eligible.size()) << state.backoff.doublings();
    if (policy.round().trigger().isContinuous()) {
      long places = (long) policy.cohort().drawn(Integer.MAX_VALUE) << state.backoff.doublings();
      drawn =
          Math.max(1, places - state.earlier.clients(now - policy.round().deadline().toMillis()));
    }
    return (int) Math.min(drawn, eligible.size());
  }

  /**
   * Clients that may answer plans at the same time, this round's and earlier ones: their receipts
   * have room where plans name them, and so have their values where a rule looks at all of them. A
   * quorum is the least.
   */
  int mostAnswering(Eligibility.Fit fit) {
    return Math.max(
        policy.round().quorum(),
        Math.min(
            policy.isLowRank()
                ? SharedLowRank.MAX_SITES
                : CohortLimits.comparable(manifest, policy.aggregation()),
            Math.min(
                Math.min(announceable(fit.eligible()), ProtectedRanges.maxUpdates(manifest)),
                PrivacyPolicy.mostContributors(
                    policy.privacy().kind(), policy.privacy().protection().bits()))));
  }

  private int announceable(List<ClientCheckIn> eligible) {
    return CohortLimits.isNamed(
            policy, policy.cohort().drawn(eligible.size()) << state.backoff.doublings())
        ? CohortLimits.announceable(eligible)
        : Integer.MAX_VALUE;
  }

  /** Tells the trained segments what holds for the round. */
  private void begin(Plan plan, Bands bands) {
    DownlinkPolicy downlink = policy.downlink();
    for (BlockGrid grid : plan.grids()) {
      boolean deployed = manifest.deployedBlocks().contains(grid.block());
      RoundTerms terms =
          new RoundTerms(
              policy.aggregation().rule(),
              ScaffoldShare.optimizer(policy.aggregation().optimizer(), plan.training()),
              plan.encoding().reference(),
              plan.encoding().transformation().code(plan.seed()),
              grid.unitExponent(),
              downlink == null
                  ? null
                  : downlink
                      .encoding()
                      .withoutFrozenBlocks(manifest)
                      .ofBlock(manifest, grid.block()),
              deployed ? policy.schedule().probe(policy.seed()) : null,
              policy.privacy().kind() == Protection.Kind.MASKED ? plan.protection().bits() : 0,
              bands,
              MaskedBuffers.Terms.of(plan).orElse(null),
              UploadTerms.mode(plan).isEmpty()
                  ? null
                  : plan.encoding().ofBlock(manifest, grid.block()).sparsification(),
              SparseSum.of(plan, manifest, grid.block()).orElse(null),
              downlink != null && downlink.feedback() == DownlinkFeedback.DAMPED,
              LowRankSum.of(plan).orElse(null),
              MaskedParameters.Terms.of(plan, grid.block()).orElse(null));
      manifest
          .segmentsOf(grid.block())
          .forEach(segment ->
              state
                  .model
                  .orders()
                  .begin(segment, terms, policy.aggregation().rule(segment.role())));
    }
  }

  /** Whether the open plan was made under this configuration, which its id tells. */
  boolean madeOpenPlan() {
    Plan plan = state.rounds.open().plan();
    return Stream.concat(Stream.of(policy.settings()), state.features.unchangedSettings().stream())
        .anyMatch(
            text -> plan.planId() == state.rounds.planId(state.incarnation(), plan.round(), text));
  }

  /**
   * @throws IllegalArgumentException if a rule looks at all updates and there is no room for those
   *     of a quorum
   */
  static void requireComparableQuorum(ModelManifest manifest, FederationPolicy policy) {
    ProtectedRanges.requireRoomForQuorum(manifest, policy.round().quorum());
    int comparable = CohortLimits.comparable(manifest, policy.aggregation());
    if (comparable < policy.round().quorum()) {
      throw new IllegalArgumentException(
          ("aggregation holds one segment of every update at a time, and this"
                  + " TaskManager's heap has room for %d; round.quorum is %d: increase the heap"
                  + " (taskmanager.memory.process.size), or lower the quorum")
              .formatted(comparable, policy.round().quorum()));
    }
  }

  /**
   * What sites divide their weight by before they hide a change: the most that the updates of a
   * version can weigh. With less, a large site would move the model beyond its own result.
   */
  private long totalWeight(List<String> cohort, long maxWeight) {
    if (policy.privacy().protection().masksWideParameters()) {
      return Math.max(1, totalWeight(cohort, maxWeight, cohort.size()));
    }
    if (manifest.encryption() == null) {
      return 0;
    }
    long doubled =
        (long) policy.updatesOfVersion()
            << (policy.round().trigger().mostStaleness() == 0 ? state.backoff.doublings() : 0);
    return totalWeight(cohort, maxWeight, doubled);
  }

  private long totalWeight(List<String> cohort, long maxWeight, long updates) {
    return Stream.concat(cohort.stream(), state.earlier.awaited().stream())
        .map(state.registry::get)
        .filter(Objects::nonNull)
        .map(client -> Math.min(maxWeight, state.registry.samplesOf(client)))
        .sorted(Comparator.reverseOrder())
        .limit(updates)
        .reduce(0L, (sum, weight) -> sum + Math.min(weight, Long.MAX_VALUE - sum));
  }

  /** What clients declare decides, since updates are folded as they come. */
  private long maxWeight(List<String> cohort) {
    double[] weights =
        cohort.stream()
            .mapToLong(id ->
                Math.min(
                    state.registry.samplesOf(state.registry.get(id)), policy.round().maxSamples()))
            .map(policy::weight)
            .asDoubleStream()
            .sorted()
            .toArray();
    double bound = policy.round().maxWeightRatio() * Quartile.upper(weights);
    return (long) Math.min(weights[weights.length - 1], bound);
  }

  private long roundSeed(long round) {
    return SplitMix64.longAt(policy.seed(), round);
  }
}
