// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.client.topic.CompactedTopic;
import anabranch.job.sums.SumsJob;
import anabranch.kafka.topics.TopicSetup;
import anabranch.protocol.sums.SumRecord;
import anabranch.protocol.sums.SumTopics;
import anabranch.server.runs.host.RunJobs;
import anabranch.server.runs.sites.Inbox;
import anabranch.server.runs.sites.SiteSet;
import anabranch.server.runs.store.FlinkStatus;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;

/**
 * Starts the job of one set of sites with its topics, and hands its sums to the runs, in a thread
 * of its own. Any fault ends it, and its runs go on in a new one.
 */
final class SharedJob implements Runnable {

  private static final Duration POLL = Duration.ofMillis(500);
  private static final Duration HEALTH_PERIOD = Duration.ofSeconds(2);

  /**
   * Without a run, after which its records are deleted. Sites may still be reading the last sum.
   */
  private static final Duration TRUNCATE_AFTER = Duration.ofSeconds(2);

  private final SharedJobs jobs;
  private final SiteSet sites;
  private final String id = SharedJobs.newId();
  private final SumTopics topics;
  private final Map<String, TurnWatch> turns = new ConcurrentHashMap<>();
  private volatile String jobKey;
  private volatile FlinkStatus flink;

  /** Whether sites may write: the topics exist, and are not being emptied. */
  private volatile boolean isReady;

  private volatile boolean isEnding;
  private volatile boolean hasRecords;
  private volatile long usedAt = System.nanoTime();

  SharedJob(SharedJobs jobs, SiteSet sites) {
    this.jobs = jobs;
    this.sites = sites;
    this.topics = jobs.names().shared(id);
  }

  String id() {
    return id;
  }

  /** Returns false if the job is ending. */
  synchronized boolean add(TurnWatch turn) {
    if (!isEnding) {
      turns.put(turn.id(), turn);
      turn.show(flink);
      turn.end()
          .whenComplete((end, failure) -> {
            usedAt = System.nanoTime();
            hasRecords = true;
            turns.remove(turn.id());
          });
    }
    return !isEnding;
  }

  /** Null until the sites may write. */
  Inbox.Turn offer(TurnWatch turn) {
    return isReady ? turn.in(topics, jobKey) : null;
  }

  boolean isEnding() {
    return isEnding;
  }

  /** Has the job end unless a run has used it within this time. */
  synchronized void endIfIdle(Duration time) {
    isEnding |= isIdle(time);
  }

  private boolean isIdle(Duration time) {
    return turns.isEmpty() && System.nanoTime() - usedAt >= time.toNanos();
  }

  @Override
  public void run() {
    Exception cause = new IOException("the server is stopping");
    try (TopicSetup setup = jobs.connect()) {
      jobs.removeEnded(setup);
      Map<String, String> settings = jobs.settings().ofSharedJob(sites.isSealed());
      jobKey = sites.isSealed() ? jobs.settings().jobKey() : null;
      RunJobs.Owner owner = jobs.create(id, sites, setup);
      // The sites connect while the job starts.
      open();
      try (RunJobs.Job job =
          jobs.host().jobs().startShared(settings, owner, new SumsJob(topics, sites.keys()))) {
        follow(job, setup);
      }
    } catch (Exception e) {
      cause = e;
    }
    synchronized (this) {
      isEnding = true;
    }
    for (TurnWatch turn : turns.values()) {
      turn.fail(cause);
    }
    jobs.remove(sites, this);
  }

  private void open() {
    isReady = true;
    jobs.wake();
  }

  private void follow(RunJobs.Job job, TopicSetup setup) throws Exception {
    KafkaConsumer<byte[], byte[]> consumer = jobs.host().admin().openConsumer();
    try {
      CompactedTopic.begin(consumer, topics.totals());
      long checkAt = System.nanoTime();
      while (!isEnding && !jobs.isClosed()) {
        for (ConsumerRecord<byte[], byte[]> record : consumer.poll(POLL)) {
          Optional.ofNullable(record.value()).flatMap(SumRecord::decode).ifPresent(this::take);
        }
        if (System.nanoTime() - checkAt >= 0) {
          flink = job.status();
          job.requireHealth();
          turns.values().forEach(turn -> turn.show(flink));
          checkAt = System.nanoTime() + HEALTH_PERIOD.toNanos();
        }
        if (pauseIfUnused()) {
          setup.truncate(topics.all());
          open();
        }
        endIfIdle(SharedJobs.IDLE);
      }
    } finally {
      consumer.close(CloseOptions.timeout(Duration.ZERO));
    }
  }

  private void take(SumRecord record) {
    TurnWatch turn = turns.get(record.head().turn());
    if (turn != null) {
      turn.take(record);
      if (turn.end().isDone()) {
        jobs.wake();
      }
    }
  }

  /** Returns whether the records can be deleted. A run that comes meanwhile waits for that. */
  private synchronized boolean pauseIfUnused() {
    if (!hasRecords || !isIdle(TRUNCATE_AFTER)) {
      return false;
    }
    isReady = false;
    hasRecords = false;
    return true;
  }
}
