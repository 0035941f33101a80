// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.lowrank.LowRankSum;
import anabranch.protocol.message.MaskedMetrics;
import anabranch.protocol.message.MetricSenders;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.privacy.MaskedBuffers;
import anabranch.protocol.privacy.Masks;
import anabranch.protocol.privacy.MetricSum;
import anabranch.protocol.privacy.MetricsWithServers;
import anabranch.protocol.privacy.Tickets;
import anabranch.udf.message.OrderBook;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.round.ledger.LedgerBook;
import anabranch.udf.round.lifecycle.RoundView;
import anabranch.udf.round.section.StoredValues;
import anabranch.udf.round.update.Submission;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.IntToLongFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** A masked round whose contributors are settled, and what its openers have answered. */
final class Unmasking {

  private final RoundView round;
  private final boolean isExactSum;

  /** By opener. */
  private final TreeMap<Integer, Submission> answers = new TreeMap<>();

  /**
   * When openers could read that they are asked, 0 while they cannot; a restart gives them their
   * time anew.
   */
  private long visibleAt;

  /** When the newest part of an answer was noticed, 0 before the first. */
  private long advancedAt;

  private boolean hasNewPart;

  Unmasking(RoundView round, ModelManifest manifest) {
    this.round = round;
    this.isExactSum = ExactSum.isAsked(round.plan(), manifest);
  }

  /** Of the updates in the sum, by client id. */
  List<Ticket> tickets() {
    return round.complete().stream().map(Submission::ticket).toList();
  }

  /** All updates of an exact sum have the same lengths. */
  List<Integer> sumLengths() {
    return isExactSum ? ExactSum.lengthsIn(round.complete().get(0).metrics()) : List.of();
  }

  List<MetricSenders> metricSenders() {
    return MetricsWithServers.senders(MetricPooling.sentIn(round));
  }

  /** Empty unless enough servers have answered. */
  Map<String, MetricSum> metricSums() {
    Map<Integer, MaskedMetrics> shares = new TreeMap<>();
    answered().forEach(opener -> shares.put(opener, answers.get(opener).maskedMetrics()));
    return isOpened() ? MetricsWithServers.open(MetricPooling.sentIn(round), shares) : Map.of();
  }

  void visible(long now) {
    visibleAt = visibleAt == 0 ? now : visibleAt;
  }

  /** When the openers' time began; now, if it has not. */
  long askedAt(long now) {
    return visibleAt == 0 ? now : visibleAt;
  }

  /** When the newest part arrived. The coordinator asks for its next timeout after each record. */
  long advancedAt(long now) {
    if (hasNewPart) {
      hasNewPart = false;
      advancedAt = now;
    }
    return advancedAt;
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
    hasNewPart = true;
    return true;
  }

  private boolean hasWideBuffers() {
    return MaskedBuffers.Terms.of(round.plan()).isPresent();
  }

  private boolean needsUpgrade() {
    return isExactSum || hasWideBuffers() || LowRankSum.of(round.plan()).isPresent();
  }

  /** The servers with a complete answer that does, or does not, declare the round's encoding. */
  private List<Integer> answered(boolean upgraded) {
    String support =
        isExactSum
            ? ExactSum.SUPPORT_METRIC
            : LowRankSum.of(round.plan()).isPresent()
                ? LowRankSum.SUPPORT_METRIC
                : MaskedBuffers.SUPPORT_METRIC;
    int version = LowRankSum.of(round.plan()).map(LowRankSum::layout).orElse(1);
    return answers.keySet().stream()
        .filter(opener -> isWhole(answers.get(opener)))
        .filter(opener ->
            answers.get(opener).metrics().getOrDefault(support, 0.0) >= version == upgraded)
        .toList();
  }

  /** A server of an older release answers for all assigned segments, which does no harm. */
  private boolean isWhole(Submission answer) {
    return answer.complete()
        && (answer.covers(round.answers()) || answer.covers(Set.of(round.uploaded())));
  }

  List<Integer> answered() {
    return needsUpgrade()
        ? answered(true)
        : Stream.concat(answered(true).stream(), answered(false).stream()).sorted().toList();
  }

  /** The servers whose answers are useless because they do not know the round's encoding. */
  private List<Integer> outdated() {
    return needsUpgrade() ? answered(false) : List.of();
  }

  private int threshold() {
    return round.plan().protection().openers().threshold();
  }

  /** Whether there are enough answers to remove the masks. */
  boolean isOpened() {
    return answered().size() >= threshold();
  }

  /** Whether further answers cannot change the outcome. */
  boolean isComplete() {
    int servers = round.plan().protection().openers().signers().size();
    return isOpened() || servers - outdated().size() < threshold();
  }

  /** Why the sum was not opened. */
  String note() {
    return outdated().isEmpty()
        ? ("%d unmasking servers are needed, and %d answered within protection.opening-deadline"
                + " (numbers %s): check the logs of the others, and that they have the server's release")
            .formatted(threshold(), answered().size(), answered())
        : "the release of unmasking servers %s is too old for this round's encoding: upgrade them"
            .formatted(outdated());
  }

  /** Orders the masks off if enough have answered, and counts all answers. */
  void end(OrderBook orders, LedgerBook ledger, ModelManifest manifest) {
    List<Integer> used = isOpened() ? answered() : List.of();
    int bits = round.plan().protection().bits();
    int ofParameters = LowRankSum.of(round.plan()).map(LowRankSum::bits).orElse(bits);
    for (int opener : used) {
      long factor = factor(isExactSum ? 0 : ofParameters, opener, used);
      long ofBuffers = factor(hasWideBuffers() ? 0 : bits, opener, used);
      IntToLongFunction scale =
          segment -> manifest.segments().get(segment).role() == Role.BUFFER ? ofBuffers : factor;
      answers
          .get(opener)
          .received()
          .forEach(part ->
              IntStream.of(part.segments())
                  .filter(round.uploaded()::get)
                  .forEach(
                      segment -> orders.fold(segment, part.id(), 0, scale.applyAsLong(segment))));
    }
    answers.forEach((opener, answer) ->
        ledger.endOpen(used.contains(opener) ? Outcome.FOLDED : Outcome.EXPIRED, answer.records()));
  }

  /** What a fold carries for an answer whose words have so many bits, 0 for wide numbers. */
  private static long factor(int bits, int opener, List<Integer> used) {
    return bits == 0
        ? MaskedBuffers.answerCode(opener, used)
        : new Masks(bits).factor(opener, used);
  }

  void write(DataOutput out) throws IOException {
    out.writeInt(answers.size());
    for (Map.Entry<Integer, Submission> answer : answers.entrySet()) {
      out.writeInt(answer.getKey());
      answer.getValue().write(out);
    }
    for (Submission answer : answers.values()) {
      StoredValues.writeNullable(MaskedMetrics.class, answer.maskedMetrics(), out);
    }
  }

  static Unmasking read(RoundView round, ModelManifest manifest, DataInputStream in)
      throws IOException {
    Unmasking read = new Unmasking(round, manifest);
    for (int left = in.readInt(); left > 0; left--) {
      read.answers.put(in.readInt(), Submission.read(in));
    }
    for (Submission answer : read.answers.values()) {
      // The state of earlier releases ends before these.
      if (in.available() > 0) {
        answer.addMaskedMetrics(StoredValues.readNullable(MaskedMetrics.class, in));
      }
    }
    return read;
  }
}
