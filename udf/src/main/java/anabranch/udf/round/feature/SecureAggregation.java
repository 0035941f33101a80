// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.MetricSenders;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.model.Role;
import anabranch.protocol.privacy.MetricSum;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.round.lifecycle.Phase;
import anabranch.udf.round.lifecycle.RoundView;
import anabranch.udf.round.section.StateSection;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Makes a masked round wait until the unmasking servers have removed the masks from its sum. */
public final class SecureAggregation implements DeferringFeature, StateSection {

  private final FeatureContext context;
  private FeatureSettings settings;

  /** Null unless the servers are being asked. */
  private Unmasking unmasking;

  /** Not stored: a round is reported in the same step in which it closes. */
  private Map<Long, List<Integer>> answeredByPlan = Map.of();

  /** Not stored either. */
  private Map<Long, Map<String, MetricSum>> metricSumsByPlan = Map.of();

  SecureAggregation(FeatureContext context) {
    this.context = context;
  }

  /** How a round that trains these blocks encodes protected buffers. */
  public ProtectedRanges ranges(List<Integer> trained) {
    boolean masksBuffers =
        settings.privacy().kind() == Protection.Kind.MASKED
            && trained.stream()
                .flatMap(block -> context.manifest().segmentsOf(block).stream())
                .anyMatch(segment -> segment.role() == Role.BUFFER);
    return new ProtectedRanges(context.manifest(), settings, masksBuffers);
  }

  private boolean hasServers() {
    return settings.privacy().protection().openers() != null;
  }

  /** The tickets of the sum that the servers are asked to unmask; otherwise empty. */
  public List<Ticket> tickets() {
    return unmasking == null ? List.of() : unmasking.tickets();
  }

  /** The lengths of the exact sum that the servers are asked to unmask; otherwise empty. */
  public List<Integer> sumLengths() {
    return unmasking == null ? List.of() : unmasking.sumLengths();
  }

  /** The metrics that the servers are asked to unmask; otherwise empty. */
  public List<MetricSenders> metricSenders() {
    return unmasking == null ? List.of() : unmasking.metricSenders();
  }

  /** The sums of the masked metrics of a round that has just closed. */
  Map<String, MetricSum> metricSums(Plan plan) {
    return metricSumsByPlan.getOrDefault(plan.planId(), Map.of());
  }

  /** The servers that answered for a round that has just closed; null if none was asked. */
  public List<Integer> answered(Plan plan) {
    return answeredByPlan.get(plan.planId());
  }

  /** Takes a part of a server's answer, and returns whether it is needed. */
  public boolean take(RecordHeader.Answer answer) {
    return unmasking != null && unmasking.take(answer);
  }

  @Override
  public void connect(FeatureSettings configured) {
    settings = configured;
  }

  @Override
  public Phase phase() {
    return Phase.UNMASKING;
  }

  @Override
  public boolean defer(RoundView round, long now) {
    if (hasServers()) {
      Unmasking asked = new Unmasking(round, context.manifest());
      // An evaluation has nothing to unmask but metrics.
      unmasking = round.plan().evaluates() && asked.metricSenders().isEmpty() ? null : asked;
    }
    return unmasking != null;
  }

  @Override
  public boolean isAnnounced() {
    return true;
  }

  @Override
  public boolean isComplete() {
    return unmasking.isComplete();
  }

  @Override
  public long timeoutAt(long now) {
    long deadline = settings.privacy().openingDeadline().toMillis();
    long fixed = unmasking.askedAt(now) + deadline;
    Duration max = settings.privacy().maxOpeningDeadline();
    if (max == null) {
      return fixed;
    }
    long extended = unmasking.advancedAt(now) + deadline;
    return Math.max(fixed, Math.min(extended, unmasking.askedAt(now) + max.toMillis()));
  }

  @Override
  public boolean onTimeout(long now) {
    return true;
  }

  @Override
  public void onVisible(long now) {
    unmasking.visible(now);
  }

  @Override
  public Optional<Failure> beforeClose(RoundView round, boolean succeeding) {
    if (unmasking == null) {
      return Optional.empty();
    }
    answeredByPlan = Map.of(round.plan().planId(), unmasking.answered());
    metricSumsByPlan = Map.of(round.plan().planId(), unmasking.metricSums());
    Failure failure =
        unmasking.isOpened() ? null : new Failure(RoundOutcome.NOT_OPENED, unmasking.note());
    end();
    return Optional.ofNullable(failure);
  }

  @Override
  public void onAbort() {
    if (unmasking != null) {
      end();
    }
  }

  private void end() {
    unmasking.end(context.model().orders(), context.ledger(), context.manifest());
    unmasking = null;
  }

  @Override
  public String name() {
    return "masking";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeBoolean(unmasking != null);
    if (unmasking != null) {
      unmasking.write(out);
    }
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    unmasking =
        in.readBoolean() ? Unmasking.read(context.openRound().get(), context.manifest(), in) : null;
  }
}
