// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Plan;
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
        switch (state.phase) {
          case PAUSED -> Announcement.State.PAUSED;
          case FINISHED -> Announcement.State.FINISHED;
          default -> Announcement.State.RUNNING;
        };
    String reason =
        switch (state.phase) {
          case PAUSED ->
              state.control.paused
                  ? RunControl.PAUSED
                  : ("%d rounds failed in a row; the next begins at %s, or when a client checks in with a"
                          + " new session")
                      .formatted(state.failuresInRow, Instant.ofEpochMilli(state.backoffUntil));
          case FINISHED ->
              state.exhausted.isEmpty()
                  ? "the configured number of rounds is done"
                  : state.exhausted;
          case WAITING ->
              state.round > 0
                  ? ""
                  : state.registry.size() >= policy.leastClients() && !state.whyNoRound.isEmpty()
                      ? "no round can open with these %d clients: %s"
                          .formatted(state.registry.size(), state.whyNoRound)
                      : "%d of %d clients are here: the first round begins with the last of them"
                          .formatted(state.registry.size(), policy.leastClients());
          default -> state.control.outlook();
        };
    return new Announcement(
        policy.federation(),
        state.incarnation,
        state.sequence,
        state.modelVersion,
        manifest,
        state.blocks,
        shown,
        state.control.answer
            + (state.open == null ? state.rollbacks.forStateReason(reason) : reason),
        state.open == null ? null : state.open.plan(),
        receipts,
        state.unmasking == null ? List.of() : state.unmasking.tickets());
  }

  /** The numbers of a state in the form of an announcement, to be kept in a snapshot. */
  static Announcement snapshot(CoordinatorState state, Plan open) {
    return new Announcement(
        state.federation,
        state.incarnation,
        state.sequence,
        state.modelVersion,
        state.manifest,
        state.blocks,
        Announcement.State.RUNNING,
        "",
        open,
        null);
  }
}
