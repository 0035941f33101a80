// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientReceipt;
import anabranch.protocol.message.EarlierReceipt;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Receipt;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.message.SessionNote;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Keeps a participant from taking the receipts of another process with the same client id. */
final class OwnSession {
  /** How long a receipt may precede the announcement of the same transaction. */
  private static final Duration ANNOUNCEMENT_DELAY = Duration.ofSeconds(10);

  /** Another process has checked in under this client's id. */
  static final class ReplacedException extends IllegalStateException {
    private static final long serialVersionUID = 1;

    ReplacedException(String clientId) {
      super(
          ("another process has joined as '%s' and replaced this one. Run one process for each"
                  + " invitation, and ask the operator for another invitation if you need two")
              .formatted(clientId));
    }
  }

  private final String clientId;
  private final long session;
  private final List<ClientReceipt> held = new ArrayList<>();
  private long heldSince;
  private Announcement newest;
  private boolean namedAsReplaced;
  private boolean anotherHasSent;

  /** Whether this session has been the valid one since the process connected. */
  private boolean wasValid;

  /** The latest plan whose receipt is for another session's update, or 0. */
  private long foreignPlan;

  OwnSession(String clientId, long session) {
    this.clientId = clientId;
    this.session = session;
  }

  /** Returns the announcement with this client's receipt as it applies to this session. */
  Announcement take(Announcement announcement, Optional<SessionNote> note) {
    newest = announcement;
    namedAsReplaced = note.filter(n -> n.replaced().equals(SessionNote.tag(session))).isPresent();
    anotherHasSent = note.filter(n -> n.isReceiptOfAnother(session)).isPresent();
    RoundReceipts receipts = announcement.receipts();
    if (receipts == null || !anotherHasSent) {
      return announcement;
    }
    foreignPlan = receipts.planId();
    return new Announcement(
        announcement.federation(),
        announcement.incarnation(),
        announcement.sequence(),
        announcement.modelVersion(),
        announcement.manifest(),
        announcement.blocks(),
        announcement.state(),
        announcement.stateReason(),
        announcement.plan(),
        new RoundReceipts(
            receipts.planId(),
            receipts.round(),
            receipts.outcome(),
            receipts.receipts().stream()
                .map(r -> new Receipt(r.clientId(), corrected(r.clientId(), r.outcome())))
                .toList(),
            receipts.earlier().stream()
                .map(r ->
                    new EarlierReceipt(
                        r.clientId(), r.planId(), corrected(r.clientId(), r.outcome())))
                .toList(),
            receipts.apart()),
        announcement.opening(),
        announcement.sumLengths(),
        announcement.maskKeys(),
        announcement.metricSenders(),
        announcement.status());
  }

  private Outcome corrected(String owner, Outcome outcome) {
    return owner.equals(clientId) && outcome == Outcome.FOLDED ? Outcome.REJECTED : outcome;
  }

  /**
   * Returns the receipts from the receipts topic that can be judged by now. Only the announcement
   * that closes their round says whose update was aggregated.
   */
  List<ClientReceipt> take(List<ClientReceipt> arrived) {
    if (held.isEmpty()) {
      heldSince = System.nanoTime();
    }
    held.addAll(arrived);
    if (held.stream().anyMatch(this::isAheadOfAnnouncement)
        && System.nanoTime() - heldSince < ANNOUNCEMENT_DELAY.toNanos()) {
      return List.of();
    }
    List<ClientReceipt> ready =
        held.stream()
            .map(r ->
                r.planId() == foreignPlan
                    ? new ClientReceipt(r.planId(), r.round(), corrected(clientId, r.outcome()))
                    : r)
            .toList();
    held.clear();
    return ready;
  }

  private boolean isAheadOfAnnouncement(ClientReceipt receipt) {
    return receipt.outcome() == Outcome.FOLDED
        && newest != null
        && newest.plan() != null
        && newest.plan().planId() == receipt.planId();
  }

  /**
   * Call this after the new announcements were taken. A replacement from before this process
   * started does not count, because its own check-in reverses that. Nor does one that never sends
   * an update: this process then checks in again.
   */
  void requireNotReplaced() {
    if (namedAsReplaced && anotherHasSent && wasValid) {
      throw new ReplacedException(clientId);
    }
    wasValid |= newest != null && !namedAsReplaced;
  }
}
