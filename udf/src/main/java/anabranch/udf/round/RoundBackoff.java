// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.udf.round.lifecycle.ModelHead;
import anabranch.udf.round.lifecycle.Phase;
import anabranch.udf.round.lifecycle.RoundLifecycle;
import anabranch.udf.round.section.StateSection;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;

/** Owns the time between two rounds, and what failed rounds change about the next one. */
final class RoundBackoff implements StateSection {

  private static final int MAX_DOUBLINGS = 30;

  private final RoundLifecycle rounds;
  private final ModelHead model;
  private final RunControl control;
  private RoundPolicy policy;

  private int failuresInRow;
  private long until;
  private long waitUntil;
  private int doublings;

  RoundBackoff(RoundLifecycle rounds, ModelHead model, RunControl control) {
    this.rounds = rounds;
    this.model = model;
    this.control = control;
  }

  void connect(RoundPolicy configured) {
    policy = configured;
  }

  int failuresInRow() {
    return failuresInRow;
  }

  /** No plan opens before this time. */
  long until() {
    return until;
  }

  /** If no plan can open by this time, the round fails for lack of clients. */
  long waitUntil() {
    return waitUntil;
  }

  /** How often the cohort is doubled, because clients of failed rounds did not answer. */
  int doublings() {
    return doublings;
  }

  /** The next round may open at once, unless the configured number of rounds is done. */
  void begin(long now) {
    rounds.enter(control.endsWith(policy, model.version()) ? Phase.FINISHED : Phase.WAITING);
    waitUntil = now + policy.deadline().toMillis();
  }

  /** A round has failed: the next one opens later, and much later after many in a row. */
  void beginAfterFailure(long now) {
    failuresInRow++;
    until = now + policy.retry().backoffMillis(failuresInRow);
    rounds.enter(policy.retry().pausesAfter(failuresInRow) ? Phase.PAUSED : Phase.WAITING);
    waitUntil = until + policy.deadline().toMillis();
  }

  /** A client has come anew: the pause is over. */
  void resume(long now) {
    forgetFailures();
    until = now;
    begin(now);
  }

  void forgetFailures() {
    failuresInRow = 0;
  }

  /** Loading has made progress, so its timeout starts again. */
  void restartWait(long now) {
    waitUntil = now;
  }

  /** An outage is negative if the job has moved to a machine whose clock is behind. */
  void delay(long outage) {
    waitUntil += outage;
    until += Math.min(0, outage);
  }

  void shrinkCohort() {
    doublings = Math.max(0, doublings - 1);
  }

  void growCohort(int times) {
    doublings += doublings >= MAX_DOUBLINGS ? 0 : times;
  }

  @Override
  public String name() {
    return "backoff";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeInt(failuresInRow);
    out.writeLong(until);
    out.writeLong(waitUntil);
    out.writeByte(doublings);
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    failuresInRow = in.readInt();
    until = in.readLong();
    waitUntil = in.readLong();
    doublings = in.readByte();
  }
}
