// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Removes check-ins that cannot count in a signed federation, which compaction would keep. */
final class StrayCheckIns {

  /** A writer chooses the partition, and compaction works within each. */
  private record Place(int partition, ByteBuffer key) {}

  private StrayCheckIns() {}

  /**
   * Writes a tombstone for every other key.
   *
   * @param kept the names whose records stay
   * @return the number of tombstones
   */
  static int remove(Properties operator, String topic, Set<String> kept)
      throws InterruptedException, ExecutionException {
    List<Future<?>> sent = new ArrayList<>();
    try (KafkaProducer<byte[], byte[]> producer =
        new KafkaProducer<>(operator, new ByteArraySerializer(), new ByteArraySerializer())) {
      for (Place at : find(operator, topic, kept)) {
        sent.add(
            producer.send(new ProducerRecord<>(topic, at.partition(), at.key().array(), null)));
      }
    }
    for (Future<?> each : sent) {
      each.get();
    }
    return sent.size();
  }

  private static Set<Place> find(Properties operator, String topic, Set<String> kept) {
    Set<Place> stray = new HashSet<>();
    try (KafkaConsumer<byte[], byte[]> consumer =
        new KafkaConsumer<>(operator, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      List<TopicPartition> partitions =
          consumer.partitionsFor(topic).stream()
              .map(each -> new TopicPartition(topic, each.partition()))
              .toList();
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      Map<TopicPartition, Long> ends = consumer.endOffsets(partitions);
      while (partitions.stream().anyMatch(each -> consumer.position(each) < ends.get(each))) {
        for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Duration.ofMillis(200))) {
          if (record.key() != null
              && !kept.contains(new String(record.key(), StandardCharsets.UTF_8))) {
            Place place = new Place(record.partition(), ByteBuffer.wrap(record.key()));
            if (record.value() == null) {
              stray.remove(place);
            } else {
              stray.add(place);
            }
          }
        }
      }
    }
    return stray;
  }
}
