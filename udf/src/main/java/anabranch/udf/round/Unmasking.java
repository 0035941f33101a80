// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.privacy.Masks;
import anabranch.protocol.privacy.Tickets;
import anabranch.udf.message.OrderBook;
import anabranch.udf.message.RecordHeader;
import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;

/** A masked round whose contributors are settled, and what its openers have answered. */
final class Unmasking {

  private final OpenRound round;

  /** By opener. */
  private final TreeMap<Integer, Submission> answers = new TreeMap<>();

  /**
   * When openers could read that they are asked, 0 while they cannot; a restart gives them their
   * time anew.
   */
  private long visibleAt;

  Unmasking(OpenRound round) {
    this.round = round;
  }

  /** Of the updates in the sum, by client id. */
  List<Ticket> tickets() {
    return round.complete().stream().map(Submission::ticket).toList();
  }

  void visible(long now) {
    visibleAt = visibleAt == 0 ? now : visibleAt;
  }

  /** When the openers' time began; now, if it has not. */
  long askedAt(long now) {
    return visibleAt == 0 ? now : visibleAt;
  }

  /**
   * Takes a part of an answer, unless it is for another sum, has come before or does not fit the
   * others.
   */
  boolean take(RecordHeader.Answer answer) {
    RecordHeader.Update part = answer.update();
    Plan plan = round.plan();
    if (part.planId() != plan.planId()
        || part.round() != plan.round()
        || part.session() != Tickets.session(tickets())
        || part.parameters() != null && !part.transform().equals(round.transform())) {
      return false;
    }
    Submission whole =
        answers.computeIfAbsent(
            answer.opener(),
            opener -> new Submission(part.planId(), part.parts(), part.samples(), 0, false));
    if (!whole.agreesWith(part) || whole.has(part.part()) || whole.overlaps(part.segments())) {
      return false;
    }
    whole.add(part);
    return true;
  }

  private List<Integer> answered() {
    return answers.keySet().stream()
        .filter(opener -> answers.get(opener).covers(round.answers()))
        .toList();
  }

  boolean isComplete() {
    return answered().size() >= round.plan().protection().openers().threshold();
  }

  /** Why it is not. */
  String note() {
    return "%d openers are needed, answered have %s: see what the others say"
        .formatted(round.plan().protection().openers().threshold(), answered());
  }

  /** Orders the masks off if enough have answered, and counts all answers. */
  void end(OrderBook orders, LedgerBook ledger) {
    List<Integer> used = isComplete() ? answered() : List.of();
    Masks masks = new Masks(round.plan().protection().bits());
    for (int opener : used) {
      long factor = masks.factor(opener, used);
      answers
          .get(opener)
          .received()
          .forEach(
              part ->
                  IntStream.of(part.segments())
                      .forEach(segment -> orders.fold(segment, part.id(), 0, factor)));
    }
    answers.forEach(
        (opener, answer) ->
            ledger.endOpen(
                used.contains(opener) ? Outcome.FOLDED : Outcome.EXPIRED, answer.records()));
  }

  void write(DataOutput out) throws IOException {
    out.writeInt(answers.size());
    for (Map.Entry<Integer, Submission> answer : answers.entrySet()) {
      out.writeInt(answer.getKey());
      answer.getValue().write(out);
    }
  }

  static Unmasking read(OpenRound round, DataInput in) throws IOException {
    Unmasking read = new Unmasking(round);
    for (int left = in.readInt(); left > 0; left--) {
      read.answers.put(in.readInt(), Submission.read(in));
    }
    return read;
  }
}
