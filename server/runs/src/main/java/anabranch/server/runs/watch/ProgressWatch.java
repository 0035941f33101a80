// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Topics;
import anabranch.protocol.message.RoundProgress;
import anabranch.server.dashboard.ProgressReader;
import java.time.Duration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Follows who has delivered in a run's open round, in a thread of its own. */
final class ProgressWatch implements Runnable, AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(ProgressWatch.class);
  private static final Duration POLL = Duration.ofMillis(500);
  private static final Duration DELAY = Duration.ofSeconds(2);

  private final KafkaConnection connection;
  private final Topics topics;
  private volatile RoundProgress newest;
  private volatile boolean isClosed;

  ProgressWatch(KafkaConnection connection, Topics topics) {
    this.connection = connection;
    this.topics = topics;
  }

  /** Null until there is one. */
  RoundProgress newest() {
    return newest;
  }

  @Override
  public void run() {
    try {
      while (!isClosed) {
        // The first time, this leaves the processors to the job that is starting.
        Thread.sleep(DELAY.toMillis());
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
    try (ProgressReader reader = new ProgressReader(connection, topics)) {
      while (!isClosed) {
        reader.poll(Duration.ZERO, (progress, time) -> newest = progress);
        Thread.sleep(POLL.toMillis());
      }
    } catch (RuntimeException e) {
      // The run's own watch reports an outage.
      LOG.debug("Cannot follow the rounds of {}", topics.federation(), e);
      newest = null;
    }
  }

  @Override
  public void close() {
    isClosed = true;
  }
}
