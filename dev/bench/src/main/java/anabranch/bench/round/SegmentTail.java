// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.round;

import anabranch.client.topic.KafkaConnection;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;

/** Follows a topic on which versions of segments lie, from its beginning. */
final class SegmentTail implements AutoCloseable {

  /** Which version of which segment a record is about. */
  record Found(int segment, long version) {}

  private static final Duration POLL = Duration.ofMillis(500);

  private final KafkaConsumer<byte[], byte[]> consumer;
  private final Function<ConsumerRecord<byte[], byte[]>, Found> reader;

  /** Version by segment: a look may bring more than the version that is wanted. */
  private final Map<Integer, Long> newest = new HashMap<>();

  /**
   * @param partitions of the topic, all of which are read
   * @param reader says what a record is about, null if about no segment
   */
  SegmentTail(
      KafkaConnection connection,
      String topic,
      int partitions,
      Function<ConsumerRecord<byte[], byte[]>, Found> reader) {
    this.reader = reader;
    consumer = connection.openConsumer();
    List<TopicPartition> all =
        IntStream.range(0, partitions)
            .mapToObj(partition -> new TopicPartition(topic, partition))
            .toList();
    consumer.assign(all);
    consumer.seekToBeginning(all);
  }

  /**
   * Reads on until all segments of a version or a newer one have come, or nobody wants them any
   * more.
   */
  void read(long version, int segments, BooleanSupplier unwanted) {
    while (newest.values().stream().filter(found -> found >= version).count() < segments
        && !unwanted.getAsBoolean()) {
      for (ConsumerRecord<byte[], byte[]> record : consumer.poll(POLL)) {
        Found next = reader.apply(record);
        if (next != null) {
          newest.merge(next.segment(), next.version(), Math::max);
        }
      }
    }
  }

  @Override
  public void close() {
    consumer.close();
  }
}
