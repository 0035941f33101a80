// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.client.topic.CompactedTopic;
import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.server.runs.store.Run;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;

/**
 * Follows the check-ins of a run's sites. In every release, a site checks in once it has loaded.
 */
final class CheckIns implements AutoCloseable {
  private static final Duration CATCHING_UP = Duration.ofMillis(100);

  private final KafkaConnection connection;
  private final Run run;
  private final Set<String> sites;
  private final Map<String, Long> offsets = new HashMap<>();

  /** Null until the first poll. */
  private KafkaConsumer<byte[], byte[]> consumer;

  /** The ends that the partitions had at the first poll, until they are reached. */
  private final Map<TopicPartition, Long> unread = new HashMap<>();

  CheckIns(KafkaConnection connection, Run run) {
    this.connection = connection;
    this.run = run;
    this.sites = Set.copyOf(run.definition().sites());
  }

  /**
   * Returns the offset of the newest check-in of each site that has not left, or nothing while
   * earlier check-ins are still being read.
   */
  Optional<Map<String, Long>> poll() {
    if (consumer == null) {
      consumer = connection.openConsumer();
      unread.putAll(consumer.endOffsets(CompactedTopic.begin(consumer, run.topics().clients())));
    }
    consumer.poll(unread.isEmpty() ? Duration.ZERO : CATCHING_UP).forEach(this::take);
    unread.entrySet().removeIf(end -> consumer.position(end.getKey()) >= end.getValue());
    return unread.isEmpty() ? Optional.of(Map.copyOf(offsets)) : Optional.empty();
  }

  private void take(ConsumerRecord<byte[], byte[]> record) {
    String site = record.key() == null ? "" : new String(record.key(), StandardCharsets.UTF_8);
    if (record.value() == null || !sites.contains(site)) {
      return;
    }
    try {
      if (Records.decodeClientCheckIn(record.value()).status() == ClientCheckIn.Status.READY) {
        offsets.put(site, record.offset());
      } else {
        offsets.remove(site);
      }
    } catch (MalformedUpdateException e) {
      // The job reports it on the rejected topic.
    }
  }

  @Override
  public void close() {
    if (consumer != null) {
      // Otherwise the end of the run would wait for the pending fetch.
      consumer.close(CloseOptions.timeout(Duration.ZERO));
    }
  }
}
