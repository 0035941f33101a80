// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.broker;

import anabranch.protocol.Internal;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import kafka.log.LogManager;
import org.apache.kafka.common.config.TopicConfig;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogSegment;
import org.apache.kafka.storage.internals.log.LogStartOffsetIncrementReason;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Frees the disk space of an embedded broker promptly.
 *
 * <p>Kafka frees only whole, closed log segments, and its admin API cannot close one. This class
 * therefore works on the broker's logs directly. The settings that it changes live in memory only:
 * the topics keep the configuration that {@code doctor} expects, and a restart undoes them.
 */
public final class BrokerLogs {

  private static final long SMALLEST_SEGMENT = 256 << 10;

  /** A segment is closed at this share of its log, so that a large log has few open files. */
  private static final int SEGMENTS_PER_LOG = 8;

  private static final String DIRTY_RATIO = "0.25";

  private final LogManager manager;

  public BrokerLogs(LocalBroker broker) {
    manager = broker.broker().logManager();
  }

  /**
   * Removes the files whose records were deleted.
   *
   * @param delay for which a removed file stays readable for fetches that are under way
   */
  public void freeDeleted(String topic, Duration delay) throws IOException {
    for (UnifiedLog log : logs(topic)) {
      override(log, Map.of(TopicConfig.FILE_DELETE_DELAY_MS_CONFIG, millis(delay)));
      rollIfLarge(log);
      log.deleteOldSegments();
    }
  }

  /**
   * Has a topic compacted soon, but lets no record younger than {@code lag} replace an older one.
   *
   * @param delay as for {@link #freeDeleted}
   */
  public void compact(String topic, Duration lag, Duration delay) throws IOException {
    for (UnifiedLog log : logs(topic)) {
      new Partition(log).compact(lag, delay, true);
    }
  }

  /** A topic's partitions by number. */
  @Internal
  public Map<Integer, Partition> partitions(String topic) {
    return logs(topic).stream()
        .collect(Collectors.toMap(log -> log.topicPartition().partition(), Partition::new));
  }

  /** A partition's log. That of a topic which has been created again is another one. */
  @Internal
  public record Partition(UnifiedLog log) {
    /**
     * As {@link BrokerLogs#compact}.
     *
     * @param soon false to leave it until the topic's maximum lag
     */
    public void compact(Duration lag, Duration delay, boolean soon) throws IOException {
      override(
          log,
          Map.of(
              TopicConfig.MIN_COMPACTION_LAG_MS_CONFIG, millis(lag),
              TopicConfig.MIN_CLEANABLE_DIRTY_RATIO_CONFIG, soon ? DIRTY_RATIO : "1",
              TopicConfig.FILE_DELETE_DELAY_MS_CONFIG, millis(delay)));
      rollIfLarge(log);
    }

    /**
     * Deletes the segments that end before an offset. If the log is compacted, the broker frees
     * their files. Deleted records in a segment that stays would end searches by time too early.
     */
    public void deleteSegmentsBefore(long offset) throws IOException {
      long limit = Math.min(offset, log.lastStableOffset());
      long start = 0;
      for (LogSegment segment : log.logSegments()) {
        start = segment.baseOffset() <= limit ? segment.baseOffset() : start;
      }
      log.maybeIncrementLogStartOffset(start, LogStartOffsetIncrementReason.ClientRecordDeletion);
    }
  }

  /** Deletes the closed segments whose records are all older than this time. */
  public void deleteBefore(String topic, long timestamp) throws IOException {
    for (UnifiedLog log : logs(topic)) {
      for (LogSegment segment : log.logSegments()) {
        if (segment == log.activeSegment() || segment.largestTimestamp() >= timestamp) {
          new Partition(log).deleteSegmentsBefore(segment.baseOffset());
          break;
        }
      }
    }
  }

  /** The time since which a topic has received this many bytes; 0 if it holds fewer. */
  public long timeOfNewest(String topic, long bytes) throws IOException {
    List<Extent> extents = new ArrayList<>();
    for (UnifiedLog log : logs(topic)) {
      for (LogSegment segment : log.logSegments()) {
        extents.add(new Extent(segment.largestTimestamp(), segment.size()));
      }
    }
    extents.sort(Comparator.comparingLong(Extent::timestamp).reversed());
    long left = bytes;
    for (Extent extent : extents) {
      left -= extent.bytes();
      if (left < 0) {
        return extent.timestamp();
      }
    }
    return 0;
  }

  private record Extent(long timestamp, long bytes) {}

  private List<UnifiedLog> logs(String topic) {
    return CollectionConverters.asJava(manager.logsByTopic(topic));
  }

  private static void rollIfLarge(UnifiedLog log) throws IOException {
    if (log.activeSegment().size() >= Math.max(SMALLEST_SEGMENT, log.size() / SEGMENTS_PER_LOG)) {
      log.roll();
    }
  }

  private static void override(UnifiedLog log, Map<String, String> settings) {
    LogConfig current = log.config();
    Map<String, Object> all = new HashMap<>(current.originals());
    if (!all.entrySet().containsAll(settings.entrySet())) {
      all.putAll(settings);
      log.updateConfig(new LogConfig(all, current.overriddenConfigs));
    }
  }

  private static String millis(Duration duration) {
    return Long.toString(duration.toMillis());
  }
}
