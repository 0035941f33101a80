// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.Assignment;
import anabranch.protocol.message.Ledger;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PreferredMetrics;
import anabranch.protocol.message.StageMovement;
import anabranch.udf.round.ledger.ReceivedBytes;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.lifecycle.Phase;
import anabranch.udf.status.RoundProgress;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Supplier;
import java.util.function.ToDoubleFunction;
import java.util.function.ToIntFunction;
import java.util.function.ToLongFunction;

/**
 * The coordinator's state as numbers to be shown. They are views: what they show survives a restart
 * and is never counted twice. {@code docs/metrics.md} has units and equations. They are read by
 * other threads, so none walks through a collection.
 */
public final class CoordinatorGauges {

  private CoordinatorGauges() {}

  /** Gauges by metric name. */
  public static Map<String, Supplier<Number>> of(Coordinator coordinator) {
    CoordinatorState state = coordinator.state();
    Map<String, Supplier<Number>> gauges = new LinkedHashMap<>();
    ledger(state, gauges);
    round(coordinator, gauges);
    bytes(state, gauges);
    gauges.put("quorum", () -> coordinator.policy().round().quorum());
    return gauges;
  }

  /** What Flink's web UI shows. Like the gauges, it may be called from any thread. */
  public static RoundProgress progress(Coordinator coordinator) {
    CoordinatorState state = coordinator.state();
    OpenRound open = state.rounds.open();
    return new RoundProgress(
        state.rounds.number(),
        state.modelVersion(),
        state.rounds.phase(),
        state.rounds.newestPlan(),
        open == null
            ? null
            : new RoundProgress.Updates(
                open.completed(),
                open.quorum(coordinator.policy().round().quorum()),
                open.cohort().size(),
                open.plan().evaluates()),
        state.control.completedRounds(state.modelVersion()),
        state.control.limit(coordinator.policy().round()));
  }

  private static void ledger(CoordinatorState state, Map<String, Supplier<Number>> gauges) {
    Map<String, ToLongFunction<Ledger>> counts = new LinkedHashMap<>();
    counts.put("recordsReceived", Ledger::received);
    counts.put("recordsFolded", Ledger::folded);
    counts.put("recordsLate", Ledger::late);
    counts.put("recordsSurplus", Ledger::surplus);
    counts.put("recordsDuplicate", Ledger::duplicate);
    counts.put("recordsRejected", Ledger::rejected);
    counts.put("recordsExpired", Ledger::expired);
    counts.put("recordsOpen", Ledger::open);
    counts.forEach(
        (name, count) -> gauges.put(name, () -> count.applyAsLong(state.ledger.toLedger())));
  }

  private static void round(Coordinator coordinator, Map<String, Supplier<Number>> gauges) {
    CoordinatorState state = coordinator.state();
    gauges.put("incarnation", () -> state.incarnation());
    gauges.put("round", () -> state.rounds.number());
    gauges.put("modelVersion", () -> state.modelVersion());
    gauges.put("roundMillis", () -> state.rounds.lastRoundMillis());
    gauges.put("clientsCheckedIn", () -> state.registry.size());
    gauges.put("clientsSilent", () -> state.registry.silent().size());
    gauges.put("clientsEligible", coordinator::newestEligible);
    gauges.put("cohort", () -> ofOpenRound(state, round -> round.cohort().size()));
    gauges.put("updatesComplete", () -> ofOpenRound(state, OpenRound::completed));
    gauges.put("failuresInRow", () -> state.backoff.failuresInRow());
    gauges.put(
        "paused", () -> state.rounds.phase() == Phase.PAUSED && !state.control.isPaused() ? 1 : 0);
    gauges.put("stage", () -> ofNewestAssignment(state, Assignment::stage));
    gauges.put("lambda", () -> ofNewestAssignment(state, Assignment::lambda));
    gauges.put("gamma", () -> ofNewestAssignment(state, Assignment::gamma));
    gauges.put("requiredMemory", () -> ofNewestAssignment(state, Assignment::requiredMemoryBytes));
    for (String name : PreferredMetrics.NAMES) {
      gauges.put(name, () -> coordinator.newestMetrics().getOrDefault(name, Double.NaN));
    }
    gauges.put("nhsicStage", () -> state.stages().newestNhsicStage());
    gauges.put("nhsicX", () -> state.stages().newestNhsic().x().orElse(0));
    gauges.put("nhsicY", () -> state.stages().newestNhsic().y().orElse(0));
    gauges.put("nhsicBatch", () -> state.stages().newestNhsic().batch().orElse(0));
    gauges.put("versionsRepublished", () -> state.model.commits().republished());
    gauges.put("effectiveMovement", () -> effectiveMovement(state));
  }

  private static int ofOpenRound(CoordinatorState state, ToIntFunction<OpenRound> value) {
    OpenRound round = state.rounds.open();
    return round == null ? 0 : value.applyAsInt(round);
  }

  private static double ofNewestAssignment(
      CoordinatorState state, ToDoubleFunction<Assignment> value) {
    Plan plan = state.rounds.newestPlan();
    return plan == null ? 0 : value.applyAsDouble(plan.assignment());
  }

  private static double effectiveMovement(CoordinatorState state) {
    StageMovement movement = state.stages().newestMovement();
    boolean known = movement != null && movement.effectiveMovement() != null;
    return known ? movement.effectiveMovement() : 0;
  }

  private static void bytes(CoordinatorState state, Map<String, Supplier<Number>> gauges) {
    gauges.put("bytesIn", () -> state.traffic.recordBytes());
    gauges.put("payloadBytes", () -> state.traffic.payloadBytes());
    gauges.put("denseBytes", () -> state.traffic.denseBytes());
    gauges.put("compressionRatio", () -> ratio(state.traffic));
  }

  private static double ratio(ReceivedBytes traffic) {
    return traffic.payloadBytes() == 0 ? 0 : traffic.denseBytes() / (double) traffic.payloadBytes();
  }
}
