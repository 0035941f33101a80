// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.privacy.StreamedSum;
import anabranch.udf.message.Layout;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.lifecycle.Phase;
import anabranch.udf.round.section.StateSection;
import anabranch.udf.round.section.StoredValues;
import anabranch.udf.round.update.Submission;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * Lets one round collect many exact sums, one after the other. The round's submissions are those of
 * the current sum, so they are admitted, counted and shown like any others.
 *
 * <p>A site answers a sum only after it has read the previous one. A record for a later sum
 * therefore shows that the current one has been published, as it may have been before a restart.
 */
final class StreamedSums implements StateSection {
  /** Several times the records that an honest site sends in one round. */
  private static final int MAX_HELD_PER_SITE = 256;

  private static final long NO_POSITION = -1;

  private final ModelManifest manifest;
  private final CoordinatorState state;

  /** The lowest position that the open round still accepts. */
  private long position = NO_POSITION;

  /** By site, the records behind its submission. A restarted job reads partitions in any order. */
  private final Map<String, List<RecordHeader.Update>> held = new TreeMap<>();

  /** By site, the payload bytes that no report has counted yet. */
  private final Map<String, Long> bytes = new TreeMap<>();

  StreamedSums(ModelManifest manifest, CoordinatorState state) {
    this.manifest = manifest;
    this.state = state;
  }

  /** Counts or holds a record for another sum than the current one, and returns whether it has. */
  boolean takeIfOutOfTurn(RecordHeader.Update update, long now) {
    if (!isOfOpenRound(update)) {
      return false;
    }
    long own = StreamedSum.in(update.metrics()).position();
    OpenRound round = state.rounds.open();
    if (own > position && !round.submissions().containsKey(update.clientId())) {
      if (!round.submissions().isEmpty()) {
        round.segments().stream().forEach(state.model.orders()::discard);
        endSum(Outcome.EXPIRED, now);
      }
      position = own;
    }
    if (own == position) {
      return false;
    }
    List<RecordHeader.Update> waiting =
        held.computeIfAbsent(update.clientId(), site -> new ArrayList<>());
    if (own > position && waiting.size() < MAX_HELD_PER_SITE) {
      waiting.add(update);
      state.ledger.open();
    } else {
      state.traffic.addRecord(update.size());
      state.ledger.end(own < position ? Outcome.DUPLICATE : Outcome.SURPLUS);
    }
    return true;
  }

  private boolean isOfOpenRound(RecordHeader.Update update) {
    ClientCheckIn client = state.registry.get(update.clientId());
    return isOpen()
        && state.rounds.open().plan().planId() == update.planId()
        && state.rounds.open().inCohort(update.clientId())
        && client != null
        && client.session() == update.session();
  }

  private boolean isOpen() {
    return StreamedSum.isOn(manifest)
        && state.rounds.phase() == Phase.OPEN
        && ExactSum.isAsked(state.rounds.open().plan(), manifest);
  }

  /**
   * Publishes every sum that is complete and does not close the round, and returns whether there
   * was one.
   *
   * @param judge takes a record that was held
   */
  boolean publishComplete(Consumer<RecordHeader.Update> judge, long now) {
    boolean hasPublished = false;
    while (isOpen()) {
      OpenRound round = state.rounds.open();
      if (judgeNextHeld(judge)) {
        continue;
      }
      if (round.completed() < round.cohort().size()) {
        break;
      }
      StreamedSum sum = StreamedSum.in(round.submissions().firstEntry().getValue().metrics());
      if (sum.closes() || !round.complete().stream().allMatch(Submission::ordered)) {
        round
            .submissions()
            .forEach((site, update) -> update.addStreamedBytes(bytes.getOrDefault(site, 0L)));
        bytes.clear();
        break;
      }
      round.segments().stream()
          .forEach(segment -> state.model.orders().streamSum(segment, sum.number()));
      round
          .submissions()
          .forEach((site, update) -> bytes.merge(site, update.payloadBytes(), Long::sum));
      endSum(Outcome.FOLDED, now);
      position++;
      hasPublished = true;
    }
    return hasPublished;
  }

  private boolean judgeNextHeld(Consumer<RecordHeader.Update> judge) {
    held.values().removeIf(List::isEmpty);
    for (Map.Entry<String, List<RecordHeader.Update>> site : held.entrySet()) {
      if (!state.rounds.open().submissions().containsKey(site.getKey())) {
        state.ledger.takeBack();
        judge.accept(site.getValue().remove(0));
        return true;
      }
    }
    return false;
  }

  private void endSum(Outcome outcome, long now) {
    OpenRound round = state.rounds.open();
    round.submissions().values().forEach(update -> state.ledger.endOpen(outcome, update.records()));
    round.awaitNextSum(state.registry);
    state.features.deadline().beginSum(round, now);
  }

  /** The open plan ends. Sites answer the next one with the sum that they are at. */
  void expire() {
    for (List<RecordHeader.Update> updates : held.values()) {
      updates.forEach(update -> state.traffic.addRecord(update.size()));
      state.ledger.endOpen(Outcome.EXPIRED, updates.size());
    }
    held.clear();
    position = NO_POSITION;
  }

  /** Sites whose states have diverged can send sums of different lengths, streamed or not. */
  boolean hasLengthsOfOthers(RecordHeader.Update update, OpenRound round) {
    return !ExactSum.isAsked(round.plan(), manifest)
        || round.submissions().values().stream()
            .map(other -> ExactSum.lengthsIn(other.metrics()))
            .allMatch(ExactSum.lengthsIn(update.metrics())::equals);
  }

  @Override
  public String name() {
    return "streamed-sums";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeLong(position);
    StoredValues.writeCounts(bytes, out);
    List<RecordHeader.Update> all = held.values().stream().flatMap(List::stream).toList();
    out.writeInt(all.size());
    for (RecordHeader.Update update : all) {
      Layout.of(RecordHeader.Update.class).write(update, out);
    }
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    position = in.readLong();
    bytes.putAll(StoredValues.readCounts(in));
    for (int left = in.readInt(); left > 0; left--) {
      RecordHeader.Update update = Layout.of(RecordHeader.Update.class).read(in);
      held.computeIfAbsent(update.clientId(), site -> new ArrayList<>()).add(update);
    }
  }
}
