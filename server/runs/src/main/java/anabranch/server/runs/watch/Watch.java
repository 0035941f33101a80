// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.protocol.Internal;
import anabranch.protocol.message.RoundProgress;
import anabranch.server.runs.store.FlinkStatus;
import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.Scores;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Future;

/** Follows one turn of a run's job. No method waits. */
@Internal
public interface Watch {
  /** What the job is doing. */
  enum Job {
    /** It has a round open, or is being submitted. */
    BUSY,
    WITHOUT_ROUND,
    PAUSED,
    FAILING
  }

  /** Why watching has ended, and the state that the run takes. */
  record End(RunStatus.State state, Reason reason) {}

  /**
   * The job's newest announcement.
   *
   * @param note why it has no round open, or ""
   * @param idle for how long it has had none
   * @param round null unless one has been open for a while
   */
  record Head(
      long version, boolean isPaused, boolean isOver, String note, Duration idle, Round round) {}

  /**
   * @param age since its plan was first seen. The job's own times are from another clock
   */
  record Round(RoundProgress progress, Duration age) {}

  /**
   * Each member but the first is null until it is known.
   *
   * @param checkIns the offset of each site's newest
   */
  record View(
      Job job, Head head, FlinkStatus flink, Map<String, Long> checkIns, Scores.Tally tally) {}

  View view();

  /** Whether a wait for absent sites has used up half the time for which the round stays open. */
  boolean endangersRound(Duration waited);

  /** Ends watching, and cancels the job unless the state is {@code RUNNING}. */
  void request(End end);

  Future<End> end();
}
