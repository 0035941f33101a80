// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.Topics;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.MissingRecord;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.RejectedRecord;
import anabranch.protocol.message.SiteNotice;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.round.RoundPolicy.DiscardReporting;
import anabranch.udf.round.ledger.Rejection;
import anabranch.udf.round.lifecycle.OpenRound;
import java.util.function.Consumer;

/**
 * Counts the records that are not used, and tells the rejected topic and their senders why.
 *
 * @param giveUp stops waiting for a client's answer to an earlier plan
 */
record Refusals(
    Topics topics, CoordinatorState state, Coordinator.Output output, Consumer<String> giveUp) {

  /** Counts a record that could not be used; one that is no update is only reported. */
  void refuse(RecordHeader.Unusable header) {
    boolean update = header.id().topic() == Topic.UPDATES;
    if (update) {
      holdIfEarly(header);
      state.traffic.addRecord(header.size());
      state.ledger.end(Outcome.REJECTED);
      noteRefusal(
          header.clientId(), header.session(), header.planId(), header.reason(), header.detail());
    }
    output.reject(
        new RejectedRecord(
            header.reason(),
            header.detail(),
            topics.of(header.id().topic()),
            header.id().partition(),
            header.id().offset(),
            header.clientId(),
            header.planId() == 0 ? null : header.planId(),
            header.prefix()));
  }

  /** A skip can overtake the check-in of its session, which travels on another topic. */
  private void holdIfEarly(RecordHeader.Unusable header) {
    OpenRound round = state.rounds.open();
    if (header.reason().equals(RecordHeader.Unusable.SKIPPED)
        && round != null
        && round.plan().planId() == header.planId()
        && round.inCohort(header.clientId())) {
      round.lastSkips().put(header.clientId(), header);
    }
  }

  /** Applies the skip that a client sent before the check-in of its new session arrived. */
  void sessionBegan(String clientId) {
    RecordHeader.Unusable skip = state.rounds.open().lastSkips().remove(clientId);
    if (skip != null) {
      noteRefusal(clientId, skip.session(), skip.planId(), skip.reason(), skip.detail());
    }
  }

  /** Tells of an admitted record that could not be folded everywhere. */
  void reportLoss(MissingRecord record, String detail) {
    output.reject(
        new RejectedRecord(
            Rejection.GONE.name(),
            detail + ", and its round had ended: segments that lacked it stay as they were",
            topics.updates(),
            record.partition(),
            record.offset(),
            null,
            null,
            Bytes.EMPTY));
  }

  void leaveUnused(RecordHeader.Update update, Outcome outcome, DiscardReporting treatment) {
    state.ledger.end(outcome);
    state.registry.answered(update.clientId());
    if (treatment == DiscardReporting.RECORD) {
      report(update, outcome.name(), "plan %x".formatted(update.planId()));
    }
  }

  void reject(RecordHeader.Update update, Rejection reason, String detail, Object... arguments) {
    state.ledger.end(Outcome.REJECTED);
    noteRefusal(
        update.clientId(),
        update.session(),
        update.planId(),
        reason.name(),
        detail.formatted(arguments));
    report(update, reason.name(), detail.formatted(arguments));
  }

  /** Whoever speaks in a client's name without its session must not mark it as refused. */
  void noteRefusal(String clientId, long session, long planId, String reason, String detail) {
    ClientCheckIn client = clientId == null ? null : state.registry.get(clientId);
    if (client == null || client.session() != session) {
      return;
    }
    boolean skipped = reason.equals(RecordHeader.Unusable.SKIPPED);
    OpenRound round = state.rounds.open();
    if (round != null && round.plan().planId() == planId && round.inCohort(clientId)) {
      round.refuse(clientId, skipped, state.registry);
    } else {
      round = state.earlier.awaiting(clientId, planId);
      if (round == null) {
        return;
      }
      // The open round has a retry window for its own cohort only.
      giveUp.accept(clientId);
    }
    long number = round.plan().round();
    state.notices.add(
        skipped
            ? new SiteNotice(
                number, clientId, SiteNotice.Kind.SKIPPED, "skipped the round: " + detail)
            : new SiteNotice(
                number,
                clientId,
                SiteNotice.Kind.REJECTED,
                "update rejected (%s): %s".formatted(reason, detail)));
  }

  private void report(RecordHeader.Update update, String reason, String detail) {
    output.reject(
        new RejectedRecord(
            reason,
            detail,
            topics.updates(),
            update.id().partition(),
            update.id().offset(),
            update.clientId(),
            update.planId(),
            update.prefix()));
  }
}
