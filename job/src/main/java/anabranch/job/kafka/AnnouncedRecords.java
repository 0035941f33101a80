// SPDX-License-Identifier: Apache-2.0
package anabranch.job.kafka;

import anabranch.protocol.Topics;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.model.Segment;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndTimestamp;
import org.apache.kafka.common.TopicPartition;

/**
 * Checks that the records of the newest announced version can be read. A log loses only its end, so
 * one committed record of a version stands for all in its partition.
 */
final class AnnouncedRecords {

  private record Publication(TopicPartition partition, long timestamp) {}

  private AnnouncedRecords() {}

  /** Describes what is missing; empty if nothing is. */
  static Optional<String> firstMissing(
      Topics topics, Properties clientProperties, TopicSnapshot snapshot) {
    Announcement newest = snapshot.announcements().get(0);
    Set<Publication> expected = new HashSet<>();
    for (Segment segment : snapshot.manifest().segments()) {
      BlockVersion block = newest.blocks().get(segment.block());
      expected.add(
          new Publication(
              new TopicPartition(topics.model(), segment.index() % snapshot.modelPartitions()),
              block.newestWhole().publishedAt()));
      if (!block.isWhole()) {
        expected.add(
            new Publication(
                new TopicPartition(topics.deltas(), segment.index() % snapshot.deltasPartitions()),
                block.publishedAt()));
      }
    }
    try (KafkaConsumer<byte[], byte[]> consumer = TopicSnapshot.consumer(clientProperties)) {
      return expected.stream()
          .filter(publication -> !isReadable(consumer, publication))
          .findFirst()
          .map(each -> "%s lacks version %d".formatted(each.partition(), newest.modelVersion()));
    }
  }

  private static boolean isReadable(KafkaConsumer<byte[], byte[]> consumer, Publication wanted) {
    TopicPartition partition = wanted.partition();
    OffsetAndTimestamp first =
        consumer.offsetsForTimes(Map.of(partition, wanted.timestamp())).get(partition);
    AtomicBoolean found = new AtomicBoolean();
    if (first != null) {
      TopicSnapshot.read(
          consumer,
          partition,
          first.offset(),
          record -> {
            found.set(record.timestamp() == wanted.timestamp());
            return found.get();
          });
    }
    return found.get();
  }
}
