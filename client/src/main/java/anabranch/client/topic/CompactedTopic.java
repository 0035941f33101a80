// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.client.link.Bandwidth;
import anabranch.client.link.BandwidthLimiter;
import anabranch.client.link.TransferObserver;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;

/** Reads a topic as compaction leaves it. */
public final class CompactedTopic {

  private CompactedTopic() {}

  /**
   * What is kept of the newest record of each key.
   *
   * @throws TimeoutException if nothing comes of what is there
   */
  public static <T> Map<String, T> read(
      KafkaConnection connection, String topic, Function<ConsumerRecord<byte[], byte[]>, T> kept) {
    Map<String, T> newest = new HashMap<>();
    forEach(
        connection,
        topic,
        record -> {
          if (!StrayRecord.is(record)) {
            newest.put(new String(record.key(), StandardCharsets.UTF_8), kept.apply(record));
          }
        });
    return newest;
  }

  /** Hands over all records that are there, tombstones too; it fails as {@link #read} does. */
  public static void forEach(
      KafkaConnection connection, String topic, Consumer<ConsumerRecord<byte[], byte[]>> reader) {
    try (Fetcher fetcher = fetcher(connection)) {
      Set<TopicPartition> all = Set.copyOf(fetcher.ask(consumer -> partitions(consumer, topic)));
      fetcher.assign(all);
      Map<TopicPartition, Long> ends = fetcher.ask(consumer -> consumer.endOffsets(all));
      fetcher.ask(consumer -> consumer.beginningOffsets(all)).forEach(fetcher::seek);
      while (fetcher.isBefore(ends)) {
        fetcher.poll().forEach(reader);
      }
    }
  }

  /** Hands over the records at these offsets, by partition, and removes the offsets it finds. */
  static void take(
      KafkaConnection connection,
      String topic,
      Map<Integer, NavigableSet<Long>> offsets,
      Consumer<ConsumerRecord<byte[], byte[]>> reader) {
    Map<TopicPartition, Long> ends = new HashMap<>();
    offsets.forEach(
        (partition, wanted) -> ends.put(new TopicPartition(topic, partition), wanted.last() + 1));
    try (Fetcher fetcher = fetcher(connection)) {
      fetcher.assign(ends.keySet());
      ends.keySet().forEach(each -> fetcher.seek(each, offsets.get(each.partition()).first()));
      while (fetcher.isBefore(ends)) {
        for (ConsumerRecord<byte[], byte[]> record : fetcher.poll()) {
          if (offsets.get(record.partition()).remove(record.offset())) {
            reader.accept(record);
          }
        }
      }
    }
  }

  private static Fetcher fetcher(KafkaConnection connection) {
    return new Fetcher(
        connection,
        KafkaConnection.FetchSize.LARGE,
        new BandwidthLimiter(Bandwidth.UNLIMITED),
        TransferObserver.NONE);
  }

  /**
   * Has a consumer read all partitions from their beginning.
   *
   * @throws KafkaException if there is no such topic
   */
  public static List<TopicPartition> begin(KafkaConsumer<?, ?> consumer, String topic) {
    List<TopicPartition> partitions = partitions(consumer, topic);
    consumer.assign(partitions);
    consumer.seekToBeginning(partitions);
    return partitions;
  }

  private static List<TopicPartition> partitions(KafkaConsumer<?, ?> consumer, String topic) {
    List<TopicPartition> partitions =
        consumer.partitionsFor(topic).stream()
            .map(each -> new TopicPartition(topic, each.partition()))
            .toList();
    if (partitions.isEmpty()) {
      throw new UnknownTopicOrPartitionException(
          "topic '%s' does not exist: run 'anabranch topics create' first".formatted(topic));
    }
    return partitions;
  }
}
