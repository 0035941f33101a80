// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import static anabranch.server.runs.store.Problems.require;

import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import java.util.List;
import java.util.stream.Stream;

/** How many runs the queue takes. Each method gets the runs that still have topics. */
final class QueueLimits {
  /** With the limits on a submission, this keeps a member's inbox within one Kafka record. */
  private static final int MAX_UNFINISHED = 200;

  /** Of one researcher. Their refused runs have no place in their queue, but have topics. */
  private static final int MAX_REFUSED = 50;

  private QueueLimits() {}

  /**
   * @param researcher null for the operator
   */
  static void requireRoom(List<Run> runs, Researcher researcher) {
    require(
        runs.size() < MAX_UNFINISHED,
        "%d runs are unfinished or suspended, which is the limit: wait for some, or stop or delete them",
        MAX_UNFINISHED);
    if (researcher != null) {
      requirePlace(runs, researcher);
      long refused = own(runs, researcher).filter(RunStatus::isRefused).count();
      require(
          refused < Math.max(MAX_REFUSED, researcher.maxQueued()),
          "you have %d refused runs that can still be resumed, which is the limit: stop or delete some",
          refused);
    }
  }

  static void requirePlace(List<Run> runs, Researcher researcher) {
    long taken = own(runs, researcher).filter(status -> !status.isRefused()).count();
    require(
        taken < researcher.maxQueued(),
        "you have %d unfinished or suspended runs, which is your limit: wait for one, stop one, or ask the operator for a larger --max-queued",
        taken);
  }

  private static Stream<RunStatus> own(List<Run> runs, Researcher researcher) {
    return runs.stream()
        .filter(researcher::owns)
        .map(Run::status)
        .filter(status -> status.outcome() == null || status.resumableUntil() != null);
  }
}
