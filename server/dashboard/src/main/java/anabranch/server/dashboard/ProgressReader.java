// SPDX-License-Identifier: Apache-2.0
package anabranch.server.dashboard;

import anabranch.client.topic.CompactedTopic;
import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Internal;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.RoundProgress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ObjLongConsumer;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.utils.Utils;

/**
 * Follows the open round's progress on the receipts topic. It reads uncommitted records, because
 * the job commits only at a checkpoint.
 */
@Internal
public final class ProgressReader implements AutoCloseable {

  private static final byte[] KEY = RoundProgress.KEY.getBytes(StandardCharsets.UTF_8);

  /** How many offsets before the end reading begins. */
  private static final long LOOK_BACK = 20_000;

  private final KafkaConsumer<byte[], byte[]> consumer;
  private final CloseOptions closing;
  private final Topics topics;

  public ProgressReader(KafkaConnection connection, Topics topics) {
    Map<String, Object> settings = new HashMap<>(connection.properties());
    settings.put(ConsumerConfig.BOOTSTRAP_SERVERS_CONFIG, connection.bootstrapServers());
    settings.put(ConsumerConfig.ISOLATION_LEVEL_CONFIG, "read_uncommitted");
    settings.put(ConsumerConfig.ENABLE_AUTO_COMMIT_CONFIG, "false");
    settings.put(ConsumerConfig.ALLOW_AUTO_CREATE_TOPICS_CONFIG, "false");
    settings.put(ConsumerConfig.AUTO_OFFSET_RESET_CONFIG, "earliest");
    this.consumer =
        new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    this.topics = topics;
    closing = connection.closing();
  }

  /** Passes on each new progress record with its timestamp. */
  public void poll(Duration timeout, ObjLongConsumer<RoundProgress> listener) {
    if (consumer.assignment().isEmpty()) {
      seekToTail();
    }
    for (ConsumerRecord<byte[], byte[]> record : consumer.poll(timeout)) {
      try {
        if (Arrays.equals(record.key(), KEY)) {
          listener.accept(JsonRecords.decodeRoundProgress(record.value()), record.timestamp());
        }
      } catch (UnreadableRecordException e) {
        // One stray record must not hide those behind it.
      }
    }
  }

  private void seekToTail() {
    int partitions = CompactedTopic.begin(consumer, topics.receipts()).size();
    TopicPartition partition =
        new TopicPartition(topics.receipts(), Utils.toPositive(Utils.murmur2(KEY)) % partitions);
    consumer.assign(List.of(partition));
    long first = consumer.beginningOffsets(List.of(partition)).get(partition);
    long end = consumer.endOffsets(List.of(partition)).get(partition);
    consumer.seek(partition, Math.max(first, end - LOOK_BACK));
  }

  @Override
  public void close() {
    consumer.close(closing);
  }
}
