// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.Internal;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.TransferReport;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.round.ledger.ClosedPlans;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.lifecycle.RoundView;
import anabranch.udf.round.registry.ClientRegistry;
import anabranch.udf.round.section.StateSection;
import anabranch.udf.round.section.StoredValues;
import anabranch.udf.round.update.Submission;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.Comparator;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Decides the open round's deadline. If the plan allows it, each sign of training or of an
 * advancing transfer restarts the deadline, up to the plan's maximum. A sign counts only while its
 * client is awaited, so the uploads of fast clients do not prolong the wait for a dead one.
 */
public final class DeadlineExtension implements RoundFeature, StateSection {

  private final ClientRegistry registry;

  /** The plan to which the signs belong. */
  private long planId;

  /** By client, milliseconds since the plan became visible; an outage of the job shifts both. */
  private final Map<String, Long> signs = new TreeMap<>();

  private final TreeSet<String> byTime =
      new TreeSet<>(Comparator.<String>comparingLong(signs::get).thenComparing(client -> client));

  private int awaitedQuorum;

  /** How long the open round's earlier streamed sums have taken. Signs count from their end. */
  private long sumsMillis;

  public DeadlineExtension(ClientRegistry registry) {
    this.registry = registry;
  }

  /** A training round with fewer complete updates stays open until the plan's maximum. */
  @Internal
  public void awaitQuorum(int updates) {
    awaitedQuorum = updates;
  }

  @Override
  public void onOpen(RoundView round) {
    begin(0);
    sumsMillis = 0;
  }

  /** Gives the round's next streamed sum the whole deadline. */
  @Internal
  public void beginSum(OpenRound round, long now) {
    begin(0);
    sumsMillis = round.visibleAt() == 0 ? 0 : now - round.visibleAt();
  }

  private void begin(long plan) {
    planId = plan;
    byTime.clear();
    signs.clear();
  }

  /**
   * Looks for a sign of a transfer: a part of an update, or a client's report.
   *
   * @param round the open round, or null
   */
  public void take(RecordHeader header, OpenRound round, long now) {
    take(header, round, new ClosedPlans(), now);
  }

  /**
   * A report for a closed plan counts too. Its client will answer the open plan next, and would
   * otherwise stay one round behind for ever.
   */
  @Internal
  public void take(RecordHeader header, OpenRound round, ClosedPlans closed, long now) {
    if (round == null || round.visibleAt() == 0) {
      return;
    }
    if (header instanceof RecordHeader.Update part) {
      advanced(round, part.clientId(), part.session(), part.planId(), now);
    } else if (header instanceof RecordHeader.CheckIn record) {
      ClientCheckIn checkIn = record.checkIn();
      TransferReport.planIdOf(checkIn).stream()
          .map(plan -> closed.outcomeFor(plan) == null ? plan : round.plan().planId())
          .forEach(plan -> advanced(round, checkIn.clientId(), checkIn.session(), plan, now));
    }
  }

  private void advanced(OpenRound round, String clientId, long session, long forPlan, long now) {
    if (round.plan().planId() != forPlan || PlanExtras.maxDeadlineMillis(round.plan()) == 0) {
      return;
    }
    ClientCheckIn client = registry.get(clientId);
    if (client == null || client.session() != session || !round.inCohort(clientId)) {
      return;
    }
    if (planId != forPlan) {
      begin(forPlan);
    }
    if (signs.containsKey(clientId)) {
      byTime.remove(clientId);
    }
    signs.put(clientId, now - round.visibleAt() - sumsMillis);
    byTime.add(clientId);
  }

  /** Gives every site of a reopened round its time again, up to the plan's maximum. */
  @Internal
  public void restart(OpenRound round, long now) {
    begin(round.plan().planId());
    round.cohort().forEach(client -> signs.put(client, now - round.visibleAt() - sumsMillis));
    byTime.addAll(signs.keySet());
  }

  /** How long a round stays open after its plan became visible, as far as is known now. */
  public long durationMillis(OpenRound round) {
    return sumsMillis + currentMillis(round);
  }

  private long currentMillis(OpenRound round) {
    long duration = round.plan().durationMillis();
    if (round.completed() < awaitedQuorum && !round.plan().evaluates()) {
      return Math.max(duration, PlanExtras.maxDeadlineMillis(round.plan()));
    }
    if (round.plan().planId() != planId) {
      return duration;
    }
    while (!byTime.isEmpty() && !isAwaited(byTime.last(), round)) {
      signs.remove(byTime.pollLast());
    }
    if (byTime.isEmpty()) {
      return duration;
    }
    long extended = signs.get(byTime.last()) + duration;
    return Math.max(duration, Math.min(extended, PlanExtras.maxDeadlineMillis(round.plan())));
  }

  /** Whether a client's last sign is less than half a deadline old. It sends four per deadline. */
  @Internal
  public boolean isWorking(String clientId, OpenRound round, long now) {
    return round.plan().planId() == planId
        && signs.containsKey(clientId)
        && signs.get(clientId) + round.plan().durationMillis() / 2
            > now - round.visibleAt() - sumsMillis;
  }

  /** Whether only the plan's maximum ends the wait for a client. */
  @Internal
  public boolean reachesMaximum(String clientId, OpenRound round) {
    return round.plan().planId() == planId
        && signs.containsKey(clientId)
        && signs.get(clientId) + round.plan().durationMillis()
            > PlanExtras.maxDeadlineMillis(round.plan());
  }

  private boolean isAwaited(String clientId, OpenRound round) {
    Submission submission = round.submissions().get(clientId);
    return (submission == null || !submission.complete())
        && round.inCohort(clientId)
        && !round.hasDeclined(clientId)
        && registry.get(clientId) != null;
  }

  @Override
  public String name() {
    return "deadline";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeLong(planId);
    StoredValues.writeCounts(signs, out);
    out.writeLong(sumsMillis);
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    planId = in.readLong();
    signs.putAll(StoredValues.readCounts(in));
    byTime.addAll(signs.keySet());
    sumsMillis = in.available() > 0 ? in.readLong() : 0;
  }
}
