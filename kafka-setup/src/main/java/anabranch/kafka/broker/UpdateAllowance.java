// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.broker;

import anabranch.protocol.Topic;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.ToLongFunction;
import kafka.server.BrokerServer;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Bounds what a login writes to an updates topic between two round reports. Updates are deleted
 * when rounds end, so without this a paused or finished run would collect junk at the full quota.
 * Check-ins are bounded per hour, within which compaction frees them.
 */
final class UpdateAllowance {

  static final long BASE_BYTES = 256L << 20;

  /** Leaves room for reopened rounds and repeated uploads. The topic holds at least one model. */
  private static final int MODEL_TOPICS = 8;

  private static final long CHECK_IN_BYTES_PER_HOUR = 64L << 20;

  private record Use(long period, long bytes) {}

  private final BrokerServer broker;
  private final Map<String, Map<String, Use>> byTopic = new HashMap<>();
  private final Map<String, Use> checkInsByUser = new HashMap<>();
  private final long startNanos = System.nanoTime();

  UpdateAllowance(BrokerServer broker) {
    this.broker = broker;
  }

  /** Counts the bytes if they are allowed. Other topics have no allowance. */
  synchronized boolean take(String user, String topic, int bytes) {
    if (topic.endsWith("." + Topic.CLIENTS.suffix()) || topic.contains("-runs.outbox-")) {
      return takeCheckIn(user, bytes);
    }
    String suffix = Topic.UPDATES.suffix();
    if (!topic.endsWith("." + suffix)) {
      return true;
    }
    String prefix = topic.substring(0, topic.length() - suffix.length());
    long reportsEnd = sum(prefix + Topic.ROUNDS.suffix(), UnifiedLog::logEndOffset);
    if (!byTopic.containsKey(topic)) {
      // Each run has a topic of its own, which is deleted when the run ends.
      byTopic.keySet().removeIf(name -> !broker.metadataCache().contains(name));
    }
    Map<String, Use> byUser = byTopic.computeIfAbsent(topic, name -> new HashMap<>());
    Use before = byUser.get(user);
    long used = bytes + (before != null && before.period() == reportsEnd ? before.bytes() : 0);
    if (used > BASE_BYTES
        && used
            > BASE_BYTES + MODEL_TOPICS * sum(prefix + Topic.MODEL.suffix(), UnifiedLog::size)) {
      return false;
    }
    byUser.put(user, new Use(reportsEnd, used));
    return true;
  }

  private boolean takeCheckIn(String user, int bytes) {
    long hour = TimeUnit.NANOSECONDS.toHours(System.nanoTime() - startNanos);
    Use before = checkInsByUser.get(user);
    long used = bytes + (before != null && before.period() == hour ? before.bytes() : 0);
    if (used > CHECK_IN_BYTES_PER_HOUR) {
      return false;
    }
    checkInsByUser.put(user, new Use(hour, used));
    return true;
  }

  private long sum(String topic, ToLongFunction<UnifiedLog> measure) {
    return CollectionConverters.asJava(broker.logManager().logsByTopic(topic)).stream()
        .mapToLong(measure)
        .sum();
  }
}
