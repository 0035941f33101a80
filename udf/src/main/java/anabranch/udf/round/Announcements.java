// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.Announcement;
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
                  : ("%d rounds failed in a row; the next begins at %s, or when a client checks in with a"
                          + " new session")
                      .formatted(
                          state.backoff.failuresInRow(),
                          Instant.ofEpochMilli(state.backoff.until()));
          case FINISHED ->
              state.rounds.whyFinished().isEmpty()
                  ? "the configured number of rounds is done"
                  : state.rounds.whyFinished();
          case WAITING ->
              state.rounds.number() > 0
                  ? ""
                  : state.registry.size() >= policy.leastClients()
                          && !state.rounds.whyWaiting().isEmpty()
                      ? "no round can open with these %d clients: %s"
                          .formatted(state.registry.size(), state.rounds.whyWaiting())
                      : "%d of %d clients are here: the first round begins with the last of them"
                          .formatted(state.registry.size(), policy.leastClients());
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
        state.control.answer()
            + (state.rounds.open() == null ? state.rollbacks.forStateReason(reason) : reason),
        state.rounds.open() == null ? null : state.rounds.open().plan(),
        receipts,
        state.features.masking().tickets());
  }
}
