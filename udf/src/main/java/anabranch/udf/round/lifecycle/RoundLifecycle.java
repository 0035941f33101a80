// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.lifecycle;

import anabranch.protocol.Internal;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.message.RunStatus;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.round.ledger.ClosedPlans;
import anabranch.udf.round.section.StateSection;
import anabranch.udf.round.section.StoredValues;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Owns the phase, the round number and the open round, and links each plan to the one before. */
public final class RoundLifecycle implements StateSection {

  private final ModelManifest manifest;
  private final ClosedPlans closed;

  private Phase phase = Phase.LOADING;
  private long round;
  private OpenRound open;
  private long lastPlanId;

  /** The weights that counted in the last closed round, by client id. */
  private final TreeMap<String, Long> admitted = new TreeMap<>();

  private RoundReceipts newestReceipts;
  private Plan abandoned;

  // These explain the state to operators and are not stored.
  private Plan newestPlan;
  private long lastRoundMillis;
  private String whyFinished = "";
  private RunStatus.Reason finishedBy;
  private String whyWaiting = "";

  public RoundLifecycle(ModelManifest manifest, ClosedPlans closed) {
    this.manifest = manifest;
    this.closed = closed;
  }

  public Phase phase() {
    return phase;
  }

  /** The number of the open round, or else of the newest one. */
  public long number() {
    return round;
  }

  /** The open round, also while its close is deferred; null between rounds. */
  public OpenRound open() {
    return open;
  }

  public long lastPlanId() {
    return lastPlanId;
  }

  /** The id of the plan that follows the last closed one. */
  public long planId(int incarnation, long number, String settings) {
    return PlanIds.next(lastPlanId, incarnation, number, admitted, settings);
  }

  /** Whether a client's update counted in the last closed round. */
  public boolean wasAdmitted(String clientId) {
    return admitted.containsKey(clientId);
  }

  /** The receipts of the last closed round, or null. */
  public RoundReceipts newestReceipts() {
    return newestReceipts;
  }

  /** The newest plan that trains, or null. */
  public Plan newestPlan() {
    return newestPlan;
  }

  /** How long the last training round was open. */
  public long lastRoundMillis() {
    return lastRoundMillis;
  }

  /** Why the run ended before its round limit; otherwise empty. */
  public String whyFinished() {
    return whyFinished;
  }

  /** Why the first round cannot open although enough clients are present; otherwise empty. */
  public String whyWaiting() {
    return whyWaiting;
  }

  public void begin(OpenRound next) {
    open = next;
    round = next.plan().round();
    phase = Phase.OPEN;
    if (!next.plan().evaluates()) {
      newestPlan = next.plan();
    }
  }

  /** Uses up a round number without a plan, for a round that is only reported. */
  public void skip() {
    round++;
    admitted.clear();
  }

  /**
   * Stops accepting updates while a feature prepares the close.
   *
   * @param byQuota whether enough updates arrived before the deadline
   */
  public void defer(Phase waiting, boolean byQuota) {
    closed.add(open.plan().planId(), round, byQuota);
    phase = waiting;
  }

  /** Ends the open training round with the weights that counted, which are none if it failed. */
  public void close(Map<String, Long> weights, boolean byQuota, long now) {
    admitted.clear();
    admitted.putAll(weights);
    lastRoundMillis = now - open.openedAt();
    end(byQuota);
  }

  /** Ends the open round. The caller chooses the next phase. */
  public void end(boolean byQuota) {
    closed.add(open.plan().planId(), open.plan().round(), byQuota);
    lastPlanId = open.plan().planId();
    open = null;
  }

  /**
   * Gives the number of a plan that has ended, and has only prepared its round, to the next one.
   */
  @Internal
  public void reuseNumber() {
    round--;
  }

  /** Enters a phase without an open round. */
  public void enter(Phase idle) {
    phase = idle;
    whyFinished = "";
  }

  public void finish(RunStatus.Reason code, String reason) {
    finishedBy = code;
    phase = Phase.FINISHED;
    whyFinished = reason;
  }

  public RunStatus.Reason finishedBy() {
    return whyFinished.isEmpty() ? RunStatus.Reason.ROUND_LIMIT : finishedBy;
  }

  public void explainWaiting(String reason) {
    whyWaiting = reason;
  }

  /** Keeps a round's receipts, which are announced again with its version. */
  public void announced(RoundReceipts receipts) {
    newestReceipts = receipts;
  }

  /**
   * Continues after the rounds of an earlier job.
   *
   * @param heads the newest announcements, newest first
   */
  public void inherit(List<Announcement> heads) {
    for (int i = heads.size() - 1; i >= 0; i--) {
      Announcement announcement = heads.get(i);
      if (announcement.receipts() != null) {
        inherit(announcement.receipts().planId(), announcement.receipts().round());
      }
      if (announcement.plan() != null) {
        inherit(announcement.plan().planId(), announcement.plan().round());
      }
    }
    Announcement head = heads.get(0);
    if (head.plan() != null) {
      lastPlanId = head.plan().planId();
      abandoned = head.plan();
    } else if (head.receipts() != null) {
      lastPlanId = head.receipts().planId();
    }
    newestReceipts = null;
    admitted.clear();
  }

  private void inherit(long planId, long number) {
    round = Math.max(round, number);
    closed.add(planId, number, false);
  }

  /** Returns, once, the plan that an earlier job left open; otherwise null. */
  public Plan takeAbandoned() {
    Plan plan = abandoned;
    abandoned = null;
    return plan;
  }

  @Override
  public String name() {
    return "rounds";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeUTF(phase.name());
    out.writeLong(round);
    out.writeLong(lastPlanId);
    StoredValues.writeNullable(RoundReceipts.class, newestReceipts, out);
    StoredValues.writeCounts(admitted, out);
    StoredValues.writeNullable(Plan.class, open == null ? null : open.plan(), out);
    if (open != null) {
      open.write(out);
    }
    StoredValues.writeNullable(Plan.class, abandoned, out);
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    phase = Phase.valueOf(in.readUTF());
    round = in.readLong();
    lastPlanId = in.readLong();
    newestReceipts = StoredValues.readNullable(RoundReceipts.class, in);
    admitted.putAll(StoredValues.readCounts(in));
    newestPlan = StoredValues.readNullable(Plan.class, in);
    open = newestPlan == null ? null : OpenRound.read(newestPlan, manifest, in);
    abandoned = StoredValues.readNullable(Plan.class, in);
  }
}
