// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.codec.SplitMix64;
import anabranch.protocol.message.Assignment;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.round.sampling.Uniform;
import java.util.List;

/**
 * Opens rounds in which clients measure the newest version on samples that they hold out. Such a
 * plan trains no block and its answers have no segments, so admission, ledger and receipts are
 * those of every round, and no segment hears of it.
 *
 * @param cohort with the memory that this model takes
 */
record EvaluationRounds(
    ModelManifest manifest, FederationPolicy policy, CohortPolicy cohort, CoordinatorState state) {

  /** Takes an operator's wish for one; returns why there can be none, or nothing. */
  String request() {
    if (policy.training().noise() != null) {
      return "no noise covers what clients measure";
    }
    if (state.phase != CoordinatorState.Phase.LOADING
        && state.registry.countEligible(requiredMemoryBytes()) == 0) {
      return "no client is here who can hold the model";
    }
    state.control.evaluationWanted = true;
    return "";
  }

  /**
   * Between two rounds: opens one if it is due, and returns whether it has. No run waits for
   * clients to come for it.
   */
  boolean openIfDue(long now) {
    if (!isDue()) {
      return false;
    }
    List<ClientCheckIn> free =
        state.registry.eligible(requiredMemoryBytes()).stream()
            .filter(client -> !state.registry.silent().isDoubted(client.clientId()))
            .filter(client -> state.earlier.awaiting(client.clientId()) == null)
            .toList();
    if (free.isEmpty()) {
      state.control.evaluated(state.modelVersion);
      return false;
    }
    // By the federation's seed: the same clients each time, so that versions can be compared.
    List<String> drawn =
        new Uniform()
                .draw(
                    free, Math.min(free.size(), policy.round().evaluation().size()), policy.seed())
                .stream()
                .sorted()
                .toList();
    state.round++;
    state.phase = CoordinatorState.Phase.OPEN;
    state.open =
        new OpenRound(
            plan(drawn),
            drawn,
            now,
            state.modelVersion,
            state.updates,
            free.size(),
            policy.round().maxSamples(),
            "evaluation of version " + state.modelVersion,
            manifest);
    return true;
  }

  private boolean isDue() {
    EvaluationPolicy evaluation = policy.round().evaluation();
    return state.control.evaluationWanted
        || evaluation.isRegular()
            && state.modelVersion != state.control.evaluatedVersion
            && (state.modelVersion % evaluation.every() == 0
                || state.phase == CoordinatorState.Phase.FINISHED);
  }

  /** Only the last stage's network is the model. */
  private int stage() {
    return policy.schedule().stages(manifest).size();
  }

  private long requiredMemoryBytes() {
    return cohort.requiredMemoryBytes(stage());
  }

  private Plan plan(List<String> drawn) {
    return new Plan(
        PlanIds.next(
            state.lastPlanId, state.incarnation, state.round, state.admitted, policy.settings()),
        state.lastPlanId,
        state.round,
        drawn,
        new Assignment(List.of(), manifest.deployedBlocks(), stage(), 0, 0, requiredMemoryBytes()),
        SplitMix64.longAt(policy.seed(), state.round),
        policy.round().deadline().toMillis(),
        policy.training(),
        policy.encoding(),
        List.of(),
        policy.round().maxSamples(),
        null,
        0,
        policy.privacy().forPlan(0));
  }

  /**
   * Nobody has declared how many samples it holds out, so each is believed as far as the others
   * make it likely.
   */
  static void boundWeights(List<Submission> answers, double maxWeightRatio) {
    double[] weights =
        answers.stream()
            .filter(answer -> !answer.metrics().isEmpty())
            .mapToDouble(Submission::weight)
            .sorted()
            .toArray();
    long most = weights.length == 0 ? 1 : (long) (maxWeightRatio * Quartile.upper(weights));
    answers.forEach(answer -> answer.select(Math.min(answer.weight(), most)));
  }
}
