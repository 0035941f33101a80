// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Marker;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.model.Digest;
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
    String reason =
        switch (state.rounds.phase()) {
          case PAUSED ->
              state.control.isPaused()
                  ? RunControl.PAUSED
                  : ("%d rounds %s; the next begins at %s, or when a client checks in with a"
                          + " new session")
                      .formatted(
                          state.backoff.failuresInRow(),
                          Marker.FAILED_ROUNDS,
                          Instant.ofEpochMilli(state.backoff.until()));
          case FINISHED ->
              state.rounds.whyFinished().isEmpty()
                  ? Marker.ALL_ROUNDS_DONE.toString()
                  : state.rounds.whyFinished();
          case WAITING -> whyWaiting(state, policy);
          default -> state.control.outlook();
        };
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
        state.features.betweenSites().announced());
  }

  private static String whyWaiting(CoordinatorState state, FederationPolicy policy) {
    if (state.registry.trainers() < policy.leastClients()) {
      return tooFewClients(state, policy);
    }
    return state.rounds.number() > 0 || state.rounds.whyWaiting().isEmpty()
        ? ""
        : "%s %d clients: %s"
            .formatted(Marker.NO_ROUND, state.registry.trainers(), state.rounds.whyWaiting());
  }

  /** Python's {@code simulate} reads the two numbers at the start. */
  static String tooFewClients(CoordinatorState state, FederationPolicy policy) {
    return "%d of %d %s, and a round needs %2$d (cohort.min-available)"
        .formatted(state.registry.trainers(), policy.leastClients(), Marker.CLIENTS_PRESENT);
  }
}
