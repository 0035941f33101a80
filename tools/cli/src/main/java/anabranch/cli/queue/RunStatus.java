// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.queue;

import com.fasterxml.jackson.annotation.JsonAutoDetect;
import java.util.Map;
import java.util.TreeMap;

/** What changes during a run: the content of {@code status.json}. The manager's lock guards it. */
@JsonAutoDetect(fieldVisibility = JsonAutoDetect.Visibility.ANY)
final class RunStatus {
  /** The steps of a run. */
  enum State {
    /** Its topics exist, and the operator is publishing its model. */
    SUBMITTING,
    QUEUED,
    RUNNING,
    /** Its results are being stored. */
    ENDING,
    FINISHED,
    STOPPED,
    FAILED
  }

  State state = State.SUBMITTING;

  /** The final state, from {@code ENDING} on. */
  State outcome;

  /** What the run waits for, or why it has ended. */
  String reason = "the initial model is being published";

  /** An error after which the manager is trying again. */
  String problem = "";

  /** Orders the queue, in milliseconds since 1970. */
  long queuedAt;

  String startedAt;
  String endedAt;
  Map<String, Outbox.Entry> sites = new TreeMap<>();

  /** The id of a masked run's key group. */
  String group;

  RunArchive.Result result;

  /** Whether its topics, ACLs and checkpoints have been deleted. */
  boolean released;

  /** Whether its folder is to be deleted too. */
  boolean deleted;

  boolean hasEnded() {
    return state == outcome;
  }

  void enqueue(String why) {
    state = State.QUEUED;
    reason = why;
    queuedAt = System.currentTimeMillis();
  }

  /** The first outcome holds. */
  void end(State how, String why) {
    if (outcome == null) {
      state = State.ENDING;
      outcome = how;
      reason = why;
    }
  }
}
