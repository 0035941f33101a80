// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.broker;

import anabranch.protocol.Topic;
import java.util.HashMap;
import java.util.Map;
import java.util.function.ToLongFunction;
import kafka.server.BrokerServer;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Bounds what a login writes to an updates topic between two round reports. Updates are deleted
 * when rounds end, so without this a paused or finished run would collect junk at the full quota.
 */
final class UpdateAllowance {

  static final long BASE_BYTES = 256L << 20;

  /** Leaves room for reopened rounds and repeated uploads. The topic holds at least one model. */
  private static final int MODEL_TOPICS = 8;

  private record Use(long reportsEnd, long bytes) {}

  private final BrokerServer broker;
  private final Map<String, Use> byUser = new HashMap<>();

  UpdateAllowance(BrokerServer broker) {
    this.broker = broker;
  }

  /** Counts the bytes if they are allowed. Other topics have no allowance. */
  synchronized boolean take(String user, String topic, int bytes) {
    String suffix = Topic.UPDATES.suffix();
    if (!topic.endsWith("." + suffix)) {
      return true;
    }
    String prefix = topic.substring(0, topic.length() - suffix.length());
    long reportsEnd = sum(prefix + Topic.ROUNDS.suffix(), UnifiedLog::logEndOffset);
    Use before = byUser.get(user);
    long used = bytes + (before != null && before.reportsEnd() == reportsEnd ? before.bytes() : 0);
    if (used > BASE_BYTES
        && used
            > BASE_BYTES + MODEL_TOPICS * sum(prefix + Topic.MODEL.suffix(), UnifiedLog::size)) {
      return false;
    }
    byUser.put(user, new Use(reportsEnd, used));
    return true;
  }

  private long sum(String topic, ToLongFunction<UnifiedLog> measure) {
    return CollectionConverters.asJava(broker.logManager().logsByTopic(topic)).stream()
        .mapToLong(measure)
        .sum();
  }
}
