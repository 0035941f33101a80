// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Internal;
import anabranch.protocol.Topics;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.RoundProgress;
import anabranch.server.dashboard.ProgressReader;
import anabranch.server.runs.store.OpenRound;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import java.io.PrintWriter;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Keeps the open round and the pause in the status of each running run. */
@Internal
public final class OpenRounds implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(OpenRounds.class);
  private static final Duration POLL = Duration.ofMillis(500);

  /** Each change of a status is synced to the disk, which shorter rounds are not worth. */
  private static final Duration SHOWN_AFTER = Duration.ofSeconds(2);

  private static final Duration PRINTED_AFTER = Duration.ofSeconds(30);

  private final KafkaConnection connection;
  private final ExecutorService threads;
  private final PrintWriter out;
  private final Map<Integer, Watch> watches = new HashMap<>();

  /**
   * @param since when its plan was first seen. The job's own times are from another clock.
   */
  private record Head(Announcement announcement, long since) {
    long planId() {
      return announcement.plan() == null ? 0 : announcement.plan().planId();
    }

    boolean isOlderThan(Duration age) {
      return System.nanoTime() - since > age.toNanos();
    }
  }

  public OpenRounds(KafkaConnection connection, ExecutorService threads, PrintWriter out) {
    this.connection = connection;
    this.threads = threads;
    this.out = out;
  }

  public void update(List<Run> runs) {
    Map<Integer, Watch> earlier = new HashMap<>(watches);
    for (Run run : runs) {
      run.status().round = null;
      run.status().paused = false;
      if (run.status().state == RunStatus.State.RUNNING) {
        earlier.remove(run.id());
        describe(run, watches.computeIfAbsent(run.id(), id -> start(run.topics())));
      }
    }
    earlier.keySet().forEach(id -> watches.remove(id).isClosed = true);
  }

  private Watch start(Topics topics) {
    Watch watch = new Watch(topics);
    threads.execute(watch);
    return watch;
  }

  private void describe(Run run, Watch watch) {
    Head head = watch.head;
    RoundProgress progress = watch.progress;
    if (head == null) {
      return;
    }
    run.status().paused = head.announcement().state() == Announcement.State.PAUSED;
    if (progress == null || progress.planId() != head.planId() || !head.isOlderThan(SHOWN_AFTER)) {
      return;
    }
    OpenRound round = OpenRound.of(progress, run.status().sites);
    run.status().round = round;
    if (head.isOlderThan(PRINTED_AFTER) && round.waiting() > 0 && watch.printed != head.planId()) {
      watch.printed = head.planId();
      out.printf(
          "run %-4d round %d waits for %s%n",
          run.id(),
          round.number(),
          round.waitingFor().entrySet().stream()
              .map(site -> "%s (%s)".formatted(site.getKey(), site.getValue()))
              .collect(Collectors.joining(", ")));
    }
  }

  @Override
  public void close() {
    watches.values().forEach(watch -> watch.isClosed = true);
  }

  private final class Watch implements Runnable {
    private final Topics topics;
    private volatile Head head;
    private volatile RoundProgress progress;
    private volatile boolean isClosed;
    private long printed;

    Watch(Topics topics) {
      this.topics = topics;
    }

    @Override
    public void run() {
      try {
        while (!isClosed) {
          // The first time, this leaves the processors to the job that is starting.
          Thread.sleep(SHOWN_AFTER.toMillis());
          follow();
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }

    private void follow() throws InterruptedException {
      if (isClosed) {
        return;
      }
      try (AnnouncementReader plans = new AnnouncementReader(connection, topics);
          ProgressReader reader = new ProgressReader(connection, topics)) {
        while (!isClosed) {
          plans.poll(Duration.ZERO).forEach(this::take);
          plans.takeNotices();
          reader.poll(Duration.ZERO, (newest, time) -> progress = newest);
          Thread.sleep(POLL.toMillis());
        }
      } catch (RuntimeException e) {
        // The run's own watch reports an outage.
        LOG.debug("Cannot follow the rounds of {}", topics.federation(), e);
        head = null;
      }
    }

    private void take(Announcement news) {
      Head next = new Head(news, System.nanoTime());
      head = head != null && head.planId() == next.planId() ? new Head(news, head.since()) : next;
    }
  }
}
