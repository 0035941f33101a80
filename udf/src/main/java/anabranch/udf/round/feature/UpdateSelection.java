// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.GramMatrix;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.model.Role;
import anabranch.udf.message.RecordId;
import anabranch.udf.round.lifecycle.Phase;
import anabranch.udf.round.lifecycle.RoundView;
import anabranch.udf.round.section.StateSection;
import anabranch.udf.round.selection.Selection;
import anabranch.udf.round.update.Submission;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.BitSet;
import java.util.List;
import java.util.Optional;
import java.util.stream.LongStream;

/**
 * Makes a round wait until its updates are compared, and lets {@code aggregation.selection} choose.
 */
public final class UpdateSelection implements DeferringFeature, StateSection {

  /** Segments whose part of a comparison is overdue by this long are asked again. */
  public static final long TIMEOUT_MILLIS = 60_000;

  private final FeatureContext context;
  private Selection selection;

  /** Null unless updates are being compared. */
  private UpdateComparison comparison;

  UpdateSelection(FeatureContext context) {
    this.context = context;
  }

  /** Takes one segment's part of the comparison, if it is needed. */
  public void take(GramMatrix part) {
    if (comparison != null) {
      comparison.take(part);
    }
  }

  @Override
  public void connect(FeatureSettings settings) {
    selection = settings.selection();
  }

  @Override
  public Phase phase() {
    return Phase.SELECTING;
  }

  @Override
  public boolean defer(RoundView round, long now) {
    if (!selection.isOn()) {
      return false;
    }
    BitSet parameters = new BitSet();
    List<Submission> updates = round.complete();
    round.segments().stream()
        // Nobody sends the segments of a frozen base.
        .filter(
            segment -> updates.stream().anyMatch(update -> update.overlaps(new int[] {segment})))
        .filter(segment -> context.manifest().segments().get(segment).role() != Role.BUFFER)
        .forEach(parameters::set);
    comparison = new UpdateComparison(round.plan().planId(), round.completed(), parameters);
    askMissing(round, now);
    return true;
  }

  private void askMissing(RoundView round, long now) {
    comparison.ask();
    List<Submission> updates = round.complete();
    for (int segment : comparison.unheard().stream().toArray()) {
      List<RecordId> payloads = updates.stream().map(update -> update.payloadOf(segment)).toList();
      context.model().orders().compare(segment, round.plan().planId(), payloads, now);
    }
  }

  @Override
  public boolean isAnnounced() {
    return false;
  }

  @Override
  public boolean isComplete() {
    return comparison.isComplete();
  }

  @Override
  public long timeoutAt(long now) {
    return comparison.answeredAt(now) + TIMEOUT_MILLIS;
  }

  @Override
  public boolean onTimeout(long now) {
    askMissing(context.openRound().get(), now);
    return false;
  }

  @Override
  public void onCheckpoint(long now) {
    comparison.checkpoint(now);
  }

  @Override
  public Optional<Failure> beforeClose(RoundView round, boolean succeeding) {
    if (comparison != null) {
      List<Submission> updates = round.complete();
      long[] given = updates.stream().mapToLong(Submission::weight).toArray();
      long greatest = selection.greatestWeight(LongStream.of(given).max().orElse(1));
      long[] weights = selection.choose(comparison.products(), given);
      comparison = null;
      if (weights == null
          || weights.length != updates.size()
          || LongStream.of(weights).anyMatch(weight -> weight < 0 || weight > greatest)
          || LongStream.of(weights).allMatch(weight -> weight == 0)) {
        // The result depends on what clients sent, and no client may stop the job.
        String note =
            "aggregation.selection (%s) must return %d weights from 0 to %d, not all 0"
                .formatted(selection.getClass().getName(), updates.size(), greatest);
        return Optional.of(new Failure(RoundOutcome.ABANDONED, note));
      }
      for (int i = 0; i < weights.length; i++) {
        updates.get(i).select(weights[i]);
      }
    }
    return Optional.empty();
  }

  @Override
  public void onAbort() {
    comparison = null;
  }

  @Override
  public String name() {
    return "selection";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeBoolean(comparison != null);
    if (comparison != null) {
      comparison.write(out);
    }
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    comparison = in.readBoolean() ? UpdateComparison.read(in) : null;
  }
}
