// SPDX-License-Identifier: Apache-2.0
package anabranch.local.versions;

import anabranch.client.topic.CompactedTopic;
import anabranch.client.topic.KafkaConnection;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.broker.BrokerLogs;
import anabranch.protocol.Internal;
import anabranch.protocol.model.ModelManifest;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;

/**
 * Deletes replaced versions from the model topic of an embedded broker. It leaves a partition to
 * compaction only if a record that stays is in the way.
 */
@Internal
public final class VersionDeletion implements AutoCloseable {

  /** Compacting a smaller model costs less than the reader that deletion needs. */
  private static final long MIN_BYTES = 16 << 20;

  /** Longer than the broker needs for the next records, if it has any. */
  private static final Duration FETCH = Duration.ofMillis(50);

  /** Bounds a pass over a long log, because the other topics need cleaning too. */
  private static final int MAX_POLLS = 100;

  private final BrokerLogs logs;
  private final KafkaConnection connection;
  private final String topic;
  private final Map<Integer, ReplacedRecords> records = new HashMap<>();
  private Map<Integer, BrokerLogs.Partition> partitions = Map.of();
  private KafkaConsumer<byte[], byte[]> consumer;

  public VersionDeletion(BrokerLogs logs, KafkaConnection connection, String topic) {
    this.logs = logs;
    this.connection = connection.parked();
    this.topic = topic;
  }

  /**
   * The manifest stays at the start of the first partition, so a topic with only that is compacted.
   */
  public static boolean isUsedFor(FederationConfig config, ModelManifest manifest) {
    return config.kafka().partitions().model() > 1
        && (long) Float.BYTES * manifest.size() >= MIN_BYTES;
  }

  /** Has the arguments and the effect of {@link BrokerLogs#compact}. */
  public void clean(Duration lag, Duration delay) throws IOException {
    long replaceBefore = System.currentTimeMillis() - lag.toMillis();
    followTopic();
    read();
    for (Map.Entry<Integer, BrokerLogs.Partition> each : partitions.entrySet()) {
      ReplacedRecords replaced = recordsOf(each.getKey());
      replaced.advanceTo(replaceBefore);
      each.getValue().deleteSegmentsBefore(replaced.firstNeeded());
      each.getValue().compact(lag, delay, replaced.needsCompaction());
    }
  }

  /** Offsets of a deleted topic must never be applied to its successor. */
  private void followTopic() {
    Map<Integer, BrokerLogs.Partition> current = logs.partitions(topic);
    if (!current.equals(partitions)) {
      close();
      if (!current.isEmpty()) {
        consumer = connection.openConsumer();
        CompactedTopic.begin(consumer, topic);
        if (consumer.assignment().size() == current.size()) {
          partitions = current;
        }
      }
    }
  }

  private void read() {
    for (int poll = 0; poll < MAX_POLLS && !partitions.isEmpty(); poll++) {
      ConsumerRecords<byte[], byte[]> polled = consumer.poll(FETCH);
      if (polled.isEmpty()) {
        return;
      }
      long now = System.currentTimeMillis();
      for (ConsumerRecord<byte[], byte[]> record : polled) {
        // A copy of a version has the timestamp of the original.
        recordsOf(record.partition())
            .add(record.key(), record.value(), record.offset(), Math.max(now, record.timestamp()));
      }
    }
  }

  private ReplacedRecords recordsOf(int partition) {
    return records.computeIfAbsent(partition, number -> new ReplacedRecords());
  }

  @Override
  public void close() {
    partitions = Map.of();
    records.clear();
    if (consumer != null) {
      consumer.close(connection.closing());
      consumer = null;
    }
  }
}
