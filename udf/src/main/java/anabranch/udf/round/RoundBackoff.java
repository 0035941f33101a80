// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.udf.round.CoordinatorState.Phase;

/** The time between two rounds, and how long it may last. */
final class RoundBackoff {

  private final RoundPolicy policy;
  private final CoordinatorState state;

  RoundBackoff(RoundPolicy policy, CoordinatorState state) {
    this.policy = policy;
    this.state = state;
  }

  /** The next round may open at once, unless the configured number of rounds is done. */
  void begin(long now) {
    state.exhausted = "";
    state.phase =
        state.control.endsWith(policy, state.modelVersion) ? Phase.FINISHED : Phase.WAITING;
    state.waitUntil = now + policy.deadline().toMillis();
  }

  /** A round has failed: the next one opens later, and much later after many in a row. */
  void beginAfterFailure(long now) {
    state.failuresInRow++;
    state.backoffUntil = now + policy.retry().backoffMillis(state.failuresInRow);
    state.phase = policy.retry().pausesAfter(state.failuresInRow) ? Phase.PAUSED : Phase.WAITING;
    state.waitUntil = state.backoffUntil + policy.deadline().toMillis();
  }

  /** A client has come anew: the pause is over. */
  void resume(long now) {
    state.failuresInRow = 0;
    state.backoffUntil = now;
    begin(now);
  }
}
