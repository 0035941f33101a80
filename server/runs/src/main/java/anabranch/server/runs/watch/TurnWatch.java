// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.sums.SumRecord;
import anabranch.protocol.sums.SumTopics;
import anabranch.server.runs.sites.Inbox;
import anabranch.server.runs.store.FlinkStatus;
import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.RunStatus;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.BooleanSupplier;

/** Follows one turn of a run in a shared job, and stores its sums. */
final class TurnWatch implements Watch {

  /** Without a sum, after which the run may have to give way. A site's code may hang. */
  private static final Duration PATIENCE = Duration.ofHours(1);

  private static final End COMPLETED =
      new End(RunStatus.State.FINISHED, new Reason(Reason.Code.COMPLETED, ""));

  private final String id = SharedJobs.newId();
  private final StoredSums sums;
  private final int storedAtStart;
  private final BooleanSupplier hasOtherSites;
  private final CompletableFuture<End> end = new CompletableFuture<>();
  private volatile FlinkStatus flink;
  private volatile long heardAt = System.nanoTime();
  private volatile int count;

  /**
   * @param hasOtherSites whether a site has replaced the key or the login that the job knows
   */
  TurnWatch(StoredSums sums, BooleanSupplier hasOtherSites) {
    this.sums = sums;
    this.hasOtherSites = hasOtherSites;
    count = sums.count();
    // The last sum may be stored without the note that it is the last, so the sites repeat it.
    storedAtStart = Math.max(0, count - 1);
    if (sums.isComplete()) {
      end.complete(COMPLETED);
    }
  }

  String id() {
    return id;
  }

  Inbox.Turn in(SumTopics topics, String jobKey) {
    return new Inbox.Turn(id, topics.name(), jobKey, storedAtStart);
  }

  /** Nothing is written once the watch has ended, so the run's next one can take over. */
  synchronized void take(SumRecord record) {
    if (end.isDone()) {
      return;
    }
    heardAt = System.nanoTime();
    try {
      switch (record.head().type()) {
        case START -> sums.begin();
        case SUM -> store(record);
        default -> suspend(record.head().problem());
      }
    } catch (IOException e) {
      fail(e);
    }
  }

  private void store(SumRecord record) throws IOException {
    SumRecord.Head head = record.head();
    if (head.number() >= sums.count() && sums.follows(record.body())) {
      sums.add(record.body());
      count = sums.count();
    } else if (head.number() < sums.count() - 1) {
      // The sites repeat it for one that lacks it. The digests of the later sums cover it.
      return;
    } else if (!ExactSum.digest(record.body()).equals(sums.newest())) {
      suspend("the sites' sums do not continue the stored ones: submit the run again");
      return;
    }
    if (head.isLast()) {
      sums.complete(head.hasError());
      end.complete(COMPLETED);
    }
  }

  private void suspend(String problem) {
    end.complete(new End(RunStatus.State.FAILED, new Reason(Reason.Code.ROUNDS_FAILED, problem)));
  }

  void show(FlinkStatus status) {
    flink = status;
  }

  synchronized void fail(Exception cause) {
    end.completeExceptionally(cause);
  }

  @Override
  public View view() {
    if (hasOtherSites.getAsBoolean()) {
      request(
          new End(
              RunStatus.State.QUEUED,
              new Reason(Reason.Code.RESTARTING, "a site has a new key or login")));
    }
    Duration idle = Duration.ofNanos(System.nanoTime() - heardAt);
    boolean isOver = end.state() == Future.State.SUCCESS && end.resultNow() == COMPLETED;
    // As for any other run, an earlier failure is shown until there is a job again.
    Head head = flink == null ? null : new Head(count, false, isOver, "", idle, null);
    return new View(
        idle.compareTo(PATIENCE) < 0 ? Job.BUSY : Job.WITHOUT_ROUND, head, flink, null, null);
  }

  /** A sum has no deadline. */
  @Override
  public boolean endangersRound(Duration waited) {
    return false;
  }

  /** The job goes on for other runs. */
  @Override
  public synchronized void request(End wanted) {
    end.complete(wanted);
  }

  @Override
  public CompletableFuture<End> end() {
    return end;
  }
}
