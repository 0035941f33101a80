// SPDX-License-Identifier: Apache-2.0
package anabranch.client.legacy;

import anabranch.client.topic.KafkaConnection;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;

/** Reads the committed records of a topic up to its current end. */
public record TopicScan(KafkaConnection connection, String topic) {
  private static final Duration POLL = Duration.ofMillis(200);
  private static final Duration PATIENCE = Duration.ofSeconds(30);

  /** Reads everything. A topic that does not exist is empty. */
  public void all(Consumer<ConsumerRecord<byte[], byte[]>> reader) {
    since(0, reader);
  }

  /** Reads each partition from its first record with at least this timestamp. */
  void since(long timestamp, Consumer<ConsumerRecord<byte[], byte[]>> reader) {
    scan(
        timestamp,
        record -> {
          reader.accept(record);
          return false;
        });
  }

  /** The first record that matches. */
  public Optional<ConsumerRecord<byte[], byte[]>> find(
      Predicate<ConsumerRecord<byte[], byte[]>> wanted) {
    return scan(0, wanted);
  }

  /** The key of a record as text; empty if it has none. */
  public static String key(ConsumerRecord<byte[], byte[]> record) {
    return record.key() == null ? "" : new String(record.key(), StandardCharsets.UTF_8);
  }

  private Optional<ConsumerRecord<byte[], byte[]>> scan(
      long timestamp, Predicate<ConsumerRecord<byte[], byte[]>> last) {
    try (KafkaConsumer<byte[], byte[]> consumer = connection.openConsumer()) {
      Map<TopicPartition, Long> times = new HashMap<>();
      consumer
          .partitionsFor(topic)
          .forEach(info -> times.put(new TopicPartition(topic, info.partition()), timestamp));
      consumer.assign(times.keySet());
      Map<TopicPartition, Long> ends = consumer.endOffsets(times.keySet());
      consumer
          .offsetsForTimes(times)
          .forEach((at, first) -> consumer.seek(at, first == null ? ends.get(at) : first.offset()));
      long lastProgress = System.nanoTime();
      while (ends.keySet().stream().anyMatch(at -> consumer.position(at) < ends.get(at))) {
        for (ConsumerRecord<byte[], byte[]> record : consumer.poll(POLL)) {
          if (last.test(record)) {
            return Optional.of(record);
          }
          lastProgress = System.nanoTime();
        }
        if (System.nanoTime() - lastProgress > PATIENCE.toNanos()) {
          throw new KafkaException(
              "topic '%s' delivered no record for %d s: check the brokers and try again"
                  .formatted(topic, PATIENCE.toSeconds()));
        }
      }
      return Optional.empty();
    }
  }
}
