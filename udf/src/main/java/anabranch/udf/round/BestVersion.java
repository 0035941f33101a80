// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.Plan;
import anabranch.protocol.message.SiteNotice;
import anabranch.protocol.model.FrozenBlocks;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.update.Contributions;
import java.util.BitSet;
import java.util.OptionalInt;
import java.util.stream.Collectors;

/** Keeps the best version by {@code stop.metric}. */
record BestVersion(ModelManifest manifest, FederationPolicy policy, CoordinatorState state) {
  private static final int MAX_NAMES = 12;

  /**
   * Whether what clients have measured in a round says which version is the best. Only the last
   * stage's network is the model, once it has been trained. Evaluations ask other clients than
   * rounds that train, so one kind judges; where some are always at work they ask too few.
   */
  private boolean judges(Plan plan) {
    if (policy.round().evaluation().isRegular() && policy.round().trigger().mostStaleness() == 0) {
      return plan.evaluates() && hasTrainedLastStage();
    }
    return !plan.evaluates()
        && plan.assignment().stage() == policy.schedule().stages(manifest).size();
  }

  private boolean hasTrainedLastStage() {
    if (policy.schedule().stages(manifest).size() == 1) {
      // Its last block may be one that no client trains.
      return manifest.deployedBlocks().stream()
          .anyMatch(block -> state.model.blocks().get(block).version() > 0);
    }
    BitSet frozen = FrozenBlocks.of(manifest);
    int last =
        manifest.deployedBlocks().stream().filter(block -> !frozen.get(block)).reduce(0, Math::max);
    return state.model.blocks().get(last).version() > 0;
  }

  /** Before the step: clients have measured the version that they got. */
  void keepIfBest(OpenRound round, Contributions contributions, long now) {
    if (judges(round.plan())) {
      OptionalInt slot =
          state.control.measured(
              policy.round().stop(), state.modelVersion(), contributions, round.eligible());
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

  /** For the report of a round in which nobody has measured the metric; otherwise empty. */
  String warning(Plan plan, Contributions contributions) {
    String metric = policy.round().stop().metric();
    if (metric == null
        || contributions.each().isEmpty()
        || !judges(plan)
        || contributions.metrics().containsKey(metric)) {
      return "";
    }
    // Clients choose the names, so only plain ones reach the operator's terminal.
    String known =
        contributions.metrics().keySet().stream()
            .filter(name -> name.matches("[\\w./-]+") && !name.equals(SiteNotice.UNTRAINED_METRIC))
            .sorted()
            .limit(MAX_NAMES)
            .collect(Collectors.joining(", "));
    return ("stop.metric: no site reported '%s', so it neither selects a best version nor stops"
            + " the run. Sites reported %s")
        .formatted(metric, known.isEmpty() ? "no metrics" : known);
  }
}
