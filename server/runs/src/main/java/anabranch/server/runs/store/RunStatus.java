// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.protocol.Internal;
import anabranch.server.runs.queue.Suspensions;
import anabranch.server.runs.sites.Outbox;
import anabranch.server.runs.watch.RunArchive;
import com.fasterxml.jackson.annotation.JsonAutoDetect;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/** What changes during a run: the content of {@code status.json}. The manager's lock guards it. */
@JsonAutoDetect(fieldVisibility = JsonAutoDetect.Visibility.ANY)
@Internal
public final class RunStatus {
  /** The steps of a run. */
  public enum State {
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

  public State state = State.SUBMITTING;

  /** The final state, from {@code ENDING} on. */
  public State outcome;

  /** What the run waits for, or why it has ended. */
  public String reason = "the initial model is being published";

  /** An error after which the manager is trying again. */
  public String problem = "";

  /** Orders the queue, in milliseconds since 1970. */
  public long queuedAt;

  public String startedAt;
  public String endedAt;
  public Map<String, Outbox.Entry> sites = new TreeMap<>();

  /** The id of a masked run's key group. */
  public String group;

  public RunArchive.Result result;

  /** Whether its topics, ACLs and checkpoints have been deleted. */
  public boolean released;

  /** Whether its folder is to be deleted too. */
  public boolean deleted;

  /**
   * Set while the run is suspended. Its state is then {@code FAILED} and its results are stored,
   * which is what programs that know no suspension expect of a run that cannot continue.
   */
  @JsonInclude(JsonInclude.Include.NON_NULL)
  public String resumableUntil;

  /** Whether the operator has been told that the suspension is about to expire. */
  @JsonInclude(JsonInclude.Include.NON_DEFAULT)
  public boolean warned;

  /** How often the run has been resumed. */
  @JsonInclude(JsonInclude.Include.NON_DEFAULT)
  public int attempt;

  /** The sites without which the operator has resumed the run. */
  @JsonInclude(JsonInclude.Include.NON_EMPTY)
  public Set<String> leftOut = new TreeSet<>();

  /**
   * The sites that still report their failure from before the run was resumed. They are offered the
   * run once they have dropped it, so that an old failure is never taken for a new one.
   */
  @JsonInclude(JsonInclude.Include.NON_EMPTY)
  public Set<String> outdated = new TreeSet<>();

  /** Why the running job must be cancelled and the run queued again, or null. */
  @JsonInclude(JsonInclude.Include.NON_NULL)
  public String interruption;

  /** Null unless the run has a job, or one of its jobs has had an exception. */
  @JsonInclude(JsonInclude.Include.NON_NULL)
  public FlinkStatus flink;

  /** The operator's name for the run, or null. */
  @JsonInclude(JsonInclude.Include.NON_NULL)
  public String name;

  @JsonInclude(JsonInclude.Include.NON_EMPTY)
  public Map<String, String> tags = Map.of();

  /** By site, for those that report it. */
  @JsonInclude(JsonInclude.Include.NON_EMPTY)
  Map<String, Long> downloadedBytes = new TreeMap<>();

  /** By site, for those that have started. */
  @JsonInclude(JsonInclude.Include.NON_EMPTY)
  public Map<String, Provenance> provenance = new TreeMap<>();

  /** The releases of the server that have run it, oldest first. */
  @JsonInclude(JsonInclude.Include.NON_EMPTY)
  public List<String> serverReleases = new ArrayList<>();

  /** Whether the run has a job, and that job is paused. */
  @JsonInclude(JsonInclude.Include.NON_DEFAULT)
  public boolean paused;

  /** Null unless a round has been open for a while. */
  @JsonInclude(JsonInclude.Include.NON_NULL)
  public OpenRound round;

  /**
   * Whether all its jobs, and its directory on a cluster, have its uid. That is not so if release
   * 0.3 or 0.4 has started it.
   */
  @JsonInclude(JsonInclude.Include.NON_DEFAULT)
  boolean jobsHaveUid;

  public void start() {
    state = State.RUNNING;
    reason = "";
    if (startedAt == null) {
      startedAt = Instant.now().toString();
      jobsHaveUid = true;
    }
  }

  /** Call this once the job has been cancelled. */
  public void leaveJob() {
    flink = flink == null || flink.exception() == null ? null : flink.leftAs("CANCELED");
  }

  public boolean hasEnded() {
    return state == outcome;
  }

  public void enqueue(String why) {
    state = State.QUEUED;
    reason = why;
    queuedAt = System.currentTimeMillis();
  }

  public boolean isSuspended() {
    return hasEnded() && resumableUntil != null;
  }

  /** Ends the run as failed, but keeps its topics and checkpoint. */
  public void suspend(String why) {
    if (outcome == null) {
      end(State.FAILED, why);
      resumableUntil = Suspensions.deadline(Instant.now(), Suspensions.KEPT);
    }
  }

  public void endSuspension() {
    resumableUntil = null;
    warned = false;
  }

  public void resume() {
    endSuspension();
    outcome = null;
    endedAt = null;
    result = null;
    interruption = null;
    attempt++;
    outdated.addAll(sites.keySet());
    sites.replaceAll(
        (name, site) -> site.state().equals(Outbox.Entry.FAILED) ? Outbox.Entry.UNANSWERED : site);
    enqueue("");
  }

  /** A suspended run ends for good too. */
  public void stop(String why) {
    if (resumableUntil != null) {
      endSuspension();
      state = hasEnded() ? State.STOPPED : state;
      outcome = State.STOPPED;
      reason = "%s while it was suspended: %s".formatted(why, reason);
    }
    end(State.STOPPED, why);
  }

  /** The first outcome holds. */
  public void end(State how, String why) {
    if (outcome == null) {
      state = State.ENDING;
      outcome = how;
      reason = why;
    }
  }
}
