// SPDX-License-Identifier: Apache-2.0
package anabranch.job.kafka;

import anabranch.protocol.Topics;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.CloseOptions.GroupMembershipOperation;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A member of the job's consumer group, kept alive by a thread of its own. It reads nothing, but
 * notices when the topic of plans was made anew: then clients wait for a plan that nobody tells.
 */
final class LeaseHolder implements ConsumerRebalanceListener {

  private static final Logger LOG = LoggerFactory.getLogger(LeaseHolder.class);
  private static final Duration POLL = Duration.ofMillis(500);
  private static final Duration CLOSING = Duration.ofSeconds(2);
  private static final long LOOK_NANOS = Duration.ofSeconds(5).toNanos();

  /** The first group of a cluster has to wait for the topic of all groups. */
  static final Duration ANSWER = Duration.ofSeconds(60);

  /** What is known of the lease. */
  private enum State {
    /** Nothing yet, or no longer: no broker has answered. */
    UNKNOWN,
    HELD,
    ANOTHER_HAS_IT,
    FAILED
  }

  private final Topics topics;
  private final Properties clientProperties;
  private final KafkaConsumer<byte[], byte[]> consumer;
  private final Thread thread;

  /** Whether somebody has come or gone since the thread has looked at the group. */
  private boolean membersChanged;

  /** Where the topic of plans ended when the thread looked last, and when that was. */
  private long plansEnd;

  private long lookedAt = System.nanoTime();

  /** Who asks for the federation, or null. */
  private volatile String successor;

  private State state = State.UNKNOWN;
  private boolean wasHeld;
  private Throwable failure;

  /**
   * @param member its name: the id of a Flink job, or that of a {@linkplain JobGroup#successor
   *     successor}
   */
  LeaseHolder(Topics topics, Properties clientProperties, String member) {
    this.topics = topics;
    this.clientProperties = clientProperties;
    Properties properties = new Properties();
    properties.putAll(clientProperties);
    properties.setProperty("group.id", topics.jobGroup());
    properties.setProperty("group.instance.id", member);
    properties.setProperty("client.id", topics.jobGroup());
    properties.setProperty("session.timeout.ms", Long.toString(GroupLease.SESSION.toMillis()));
    properties.setProperty("heartbeat.interval.ms", "1000");
    // Who has the partition keeps it, whoever comes.
    properties.setProperty(
        "partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
    properties.setProperty("enable.auto.commit", "false");
    properties.setProperty("auto.offset.reset", "latest");
    properties.setProperty("allow.auto.create.topics", "false");
    consumer =
        new KafkaConsumer<>(properties, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.subscribe(List.of(topics.plans()), this);
    thread = new Thread(this::run, topics.jobGroup() + "-lease");
    thread.setDaemon(true);
    thread.start();
  }

  private void run() {
    try {
      while (true) {
        consumer.poll(POLL);
        if (membersChanged || System.nanoTime() - lookedAt > LOOK_NANOS) {
          lookAtPlans();
        }
        if (membersChanged) {
          lookForSuccessor();
        }
      }
    } catch (WakeupException e) {
      LOG.debug("closed");
    } catch (RuntimeException | Error e) {
      // Whatever it was, nobody keeps the lease from now on.
      fail(e);
    } finally {
      consumer.close(
          CloseOptions.timeout(CLOSING)
              .withGroupMembershipOperation(GroupMembershipOperation.LEAVE_GROUP));
    }
  }

  private void lookForSuccessor() {
    try (JobGroup group = new JobGroup(topics, clientProperties)) {
      successor = group.member(JobGroup::isSuccessor).map(JobGroup::describe).orElse(null);
      membersChanged = false;
    } catch (KafkaException e) {
      LOG.debug("retrying with the next poll", e);
    }
  }

  /**
   * @throws IllegalStateException if the topic has lost records at its end: the job has to begin
   *     again, and to announce what stands
   */
  private void lookAtPlans() {
    lookedAt = System.nanoTime();
    for (TopicPartition plans : consumer.assignment()) {
      try {
        long end = consumer.endOffsets(List.of(plans), ANSWER).get(plans);
        if (end < plansEnd) {
          throw new IllegalStateException(
              "%s ended at offset %d and ends at %d now: was the topic deleted and recreated?"
                  .formatted(plans, plansEnd, end));
        }
        plansEnd = end;
      } catch (TimeoutException e) {
        LOG.debug("the end offset of {} is unknown", plans, e);
      }
    }
  }

  private synchronized void fail(Throwable e) {
    LOG.warn("cannot renew the federation's lease", e);
    failure = e;
    state = State.FAILED;
    notifyAll();
  }

  @Override
  public void onPartitionsAssigned(Collection<TopicPartition> added) {
    boolean held = !consumer.assignment().isEmpty();
    consumer.pause(consumer.assignment());
    membersChanged = held;
    synchronized (this) {
      state = held ? State.HELD : State.ANOTHER_HAS_IT;
      wasHeld |= held;
      notifyAll();
    }
  }

  /**
   * What this means is known when the group has settled. After a failure it is clear: then the
   * consumer is being closed.
   */
  @Override
  public synchronized void onPartitionsRevoked(Collection<TopicPartition> partitions) {
    if (state != State.FAILED) {
      state = State.UNKNOWN;
    }
  }

  /**
   * Waits for the lease.
   *
   * @param patience with another job that has it
   * @return whether it is held
   * @throws KafkaException if the group cannot be joined
   */
  synchronized boolean awaitLease(Duration patience) {
    long start = System.nanoTime();
    long refusedAt = 0;
    while (state != State.HELD) {
      requireNoFailure();
      if (state == State.ANOTHER_HAS_IT && refusedAt == 0) {
        refusedAt = System.nanoTime();
      }
      if (refusedAt != 0 && System.nanoTime() - refusedAt > patience.toNanos()) {
        return false;
      }
      if (refusedAt == 0 && System.nanoTime() - start > ANSWER.toNanos()) {
        throw new KafkaException("no broker has answered for " + ANSWER);
      }
      try {
        wait(POLL.toMillis());
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new KafkaException("interrupted while waiting for the federation", e);
      }
    }
    return true;
  }

  /**
   * Whether another job has the lease that this one had.
   *
   * @throws KafkaException if it can be kept no longer for another reason
   */
  synchronized boolean hasLost() {
    requireNoFailure();
    return wasHeld && state == State.ANOTHER_HAS_IT;
  }

  /** Who waits for the federation to be handed over, for people; empty if nobody does. */
  Optional<String> successor() {
    return Optional.ofNullable(successor);
  }

  private void requireNoFailure() {
    if (state == State.FAILED) {
      throw new KafkaException("cannot renew the federation's lease", failure);
    }
  }

  /** Leaves the group, so that the next job need not wait. */
  void close() {
    consumer.wakeup();
    try {
      thread.join(CLOSING.plus(POLL).toMillis());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
