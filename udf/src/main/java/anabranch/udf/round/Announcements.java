// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.message.RunStatus;
import anabranch.protocol.model.Digest;
import anabranch.udf.round.lifecycle.Phase;
import java.time.Instant;
import java.util.List;

/** Makes announcements from the coordinator's state. */
final class Announcements {

  private Announcements() {}

  /**
   * @param receipts of the round that was just closed, or null
   */
  static Announcement of(
      CoordinatorState state, FederationPolicy policy, Digest manifest, RoundReceipts receipts) {
    Announcement.State shown =
        switch (state.rounds.phase()) {
          case PAUSED -> Announcement.State.PAUSED;
          case FINISHED -> Announcement.State.FINISHED;
          default -> Announcement.State.RUNNING;
        };
    RunStatus.Reason code = reason(state, policy);
    String reason = text(code, state, policy);
    boolean isWaiting = state.rounds.phase() == Phase.WAITING;
    return new Announcement(
        policy.federation(),
        state.incarnation(),
        state.sequence(),
        state.modelVersion(),
        manifest,
        List.copyOf(state.model.blocks()),
        shown,
        state.control.withAnswer(
            state.rounds.open() == null ? state.rollbacks.forStateReason(reason) : reason),
        state.rounds.open() == null ? null : state.rounds.open().plan(),
        receipts,
        state.features.masking().tickets(),
        state.features.masking().sumLengths(),
        state.features.betweenSites().announced(),
        state.features.masking().metricSenders(),
        state.control.status(
            code,
            isWaiting ? state.registry.trainers() : 0,
            code == RunStatus.Reason.TOO_FEW_CLIENTS ? policy.leastClients() : 0));
  }

  private static RunStatus.Reason reason(CoordinatorState state, FederationPolicy policy) {
    return switch (state.rounds.phase()) {
      case PAUSED ->
          state.control.isPaused() ? RunStatus.Reason.OPERATOR : RunStatus.Reason.FAILED_ROUNDS;
      case FINISHED -> state.rounds.finishedBy();
      case WAITING -> {
        if (state.registry.trainers() < policy.leastClients()) {
          yield RunStatus.Reason.TOO_FEW_CLIENTS;
        }
        yield state.rounds.number() > 0 || state.rounds.whyWaiting().isEmpty()
            ? null
            : RunStatus.Reason.NO_ELIGIBLE_CLIENTS;
      }
      default -> null;
    };
  }

  private static String text(
      RunStatus.Reason reason, CoordinatorState state, FederationPolicy policy) {
    if (reason == null) {
      return state.rounds.phase() == Phase.WAITING ? "" : state.control.outlook();
    }
    return switch (reason) {
      case TOO_FEW_CLIENTS -> tooFewClients(state, policy);
      case NO_ELIGIBLE_CLIENTS ->
          "no round can open with these %d clients: %s"
              .formatted(state.registry.trainers(), state.rounds.whyWaiting());
      case FAILED_ROUNDS ->
          "%d rounds failed in a row; the next begins at %s, or when a client checks in with a new session"
              .formatted(
                  state.backoff.failuresInRow(), Instant.ofEpochMilli(state.backoff.until()));
      case ROUND_LIMIT -> "the configured number of rounds is done";
      case OPERATOR, PRIVACY_BUDGET, STOP_RULE ->
          state.rounds.phase() == Phase.PAUSED ? RunControl.PAUSED : state.rounds.whyFinished();
    };
  }

  static String tooFewClients(CoordinatorState state, FederationPolicy policy) {
    return "%d of %d clients are here, and a round needs %2$d (cohort.min-available)"
        .formatted(state.registry.trainers(), policy.leastClients());
  }
}
