// SPDX-License-Identifier: Apache-2.0
package anabranch.local.versions;

import anabranch.client.topic.InitialModel;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.ModelCache;
import anabranch.client.topic.ModelIncompleteException;
import anabranch.client.topic.ProducerActivity;
import anabranch.client.topic.Uploader;
import anabranch.client.topic.VersionOffsets;
import anabranch.protocol.Bytes;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.ModelSegment;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.ModelKey;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * Writes segments to the model topic under keys outside the ring, where no new version replaces
 * them. A copy keeps its version number and timestamp, so every reader finds it like the original.
 */
final class VersionCopies implements AutoCloseable {

  private static final Duration POLL = Duration.ofMillis(200);
  private static final Duration PATIENCE = Duration.ofMinutes(1);

  private final KafkaConnection connection;
  private final Topics topics;
  private final ModelManifest manifest;
  private final Uploader uploader;
  private final KafkaConsumer<byte[], byte[]> consumer;
  private final int partitions;

  VersionCopies(KafkaConnection connection, Topics topics, ModelManifest manifest) {
    this.connection = connection;
    this.topics = topics;
    this.manifest = manifest;
    this.consumer = connection.openConsumer();
    try {
      this.partitions = consumer.partitionsFor(topics.model()).size();
      this.uploader = new Uploader(connection, new ProducerActivity(Uploader.PATIENCE));
    } catch (RuntimeException e) {
      consumer.close();
      throw e;
    }
  }

  /**
   * Copies blocks of an announced version.
   *
   * @throws ModelIncompleteException if the topics no longer hold one of them
   */
  void copy(Announcement announcement, List<BlockVersion> blocks, String slot) {
    blocks.stream()
        .filter(BlockVersion::isWhole)
        .collect(Collectors.groupingBy(BlockVersion::publishedAt))
        .forEach((timestamp, published) -> copyRecords(published, timestamp, slot));
    for (BlockVersion block : blocks) {
      if (!block.isWhole()) {
        rebuild(announcement, block, slot);
      }
    }
    uploader.flush();
  }

  /** Holds one fetch in memory at a time, and needs no key for an encrypted model. */
  private void copyRecords(List<BlockVersion> blocks, long timestamp, String slot) {
    Map<Integer, Long> missing = new HashMap<>();
    Map<TopicPartition, Long> times = new HashMap<>();
    for (BlockVersion block : blocks) {
      for (Segment segment : manifest.segmentsOf(block.block())) {
        missing.put(segment.index(), block.version());
        times.put(new TopicPartition(topics.model(), segment.index() % partitions), timestamp);
      }
    }
    consumer.assign(times.keySet());
    Map<TopicPartition, Long> ends = consumer.endOffsets(times.keySet());
    VersionOffsets.find(consumer, times, ends).forEach(consumer::seek);
    long deadline = System.nanoTime() + PATIENCE.toNanos();
    while (!missing.isEmpty()) {
      if (System.nanoTime() > deadline
          || ends.keySet().stream().allMatch(each -> consumer.position(each) >= ends.get(each))) {
        throw new ModelIncompleteException(
            "%s no longer has %d of its segments".formatted(topics.model(), missing.size()));
      }
      for (ConsumerRecord<byte[], byte[]> record : consumer.poll(POLL)) {
        deadline = System.nanoTime() + PATIENCE.toNanos();
        StoredVersions.segmentOf(record)
            .filter(segment -> missing.remove(segment.segment(), segment.version()))
            .ifPresent(segment -> write(segment, timestamp, slot));
      }
    }
  }

  private void rebuild(Announcement announcement, BlockVersion block, String slot) {
    try (ModelCache cache = new ModelCache(connection, topics)) {
      float[] values = cache.bringUpToDate(announcement, List.of(block.block())).get(block.block());
      for (Segment segment : manifest.segmentsOf(block.block())) {
        Bytes stored = ModelKey.NONE.store(manifest, segment, values);
        write(
            new ModelSegment(block.block(), segment.index(), block.version(), stored),
            block.publishedAt(),
            slot);
      }
    }
  }

  /**
   * Writes weights for a rollback to read.
   *
   * @param number a version number that no announcement will use
   * @throws IllegalArgumentException if they do not fit the model or are not finite
   */
  void stage(List<float[]> weights, ModelKey key, long number) {
    InitialModel.write(
        topics,
        partitions,
        manifest,
        weights,
        key,
        System.currentTimeMillis(),
        record -> {
          if (record.topic().equals(topics.model()) && !StoredVersions.isManifest(record.key())) {
            ModelSegment made = Records.decodeModelSegment(record.value());
            write(
                new ModelSegment(made.block(), made.segment(), number, made.values()),
                record.timestamp(),
                "rollback");
          }
        });
    uploader.flush();
  }

  /** Records a kept version. Call this after its blocks have been copied. */
  void index(KeptVersion kept) {
    uploader.send(kept.toRecord(topics));
    uploader.flush();
  }

  /** Tells sites that the index has the best version as of the announcement with this number. */
  void markJudged(long sequence) {
    uploader.send(
        new ProducerRecord<>(
            topics.receipts(),
            "/judged".getBytes(StandardCharsets.UTF_8),
            ("{\"sequence\":" + sequence + "}").getBytes(StandardCharsets.UTF_8)));
    uploader.flush();
  }

  private void write(ModelSegment segment, long timestamp, String slot) {
    uploader.send(
        new ProducerRecord<>(
            topics.model(),
            segment.segment() % partitions,
            timestamp,
            "%d/%d/%s"
                .formatted(segment.block(), segment.segment(), slot)
                .getBytes(StandardCharsets.UTF_8),
            Records.encode(segment)));
  }

  @Override
  public void close() {
    uploader.close();
    consumer.close();
  }
}
