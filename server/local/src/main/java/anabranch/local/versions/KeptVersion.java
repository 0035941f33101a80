// SPDX-License-Identifier: Apache-2.0
package anabranch.local.versions;

import anabranch.client.topic.CompactedTopic;
import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.udf.round.update.SiteScores;
import anabranch.udf.version.VersionRing;
import java.nio.charset.StandardCharsets;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.header.Header;

/**
 * An index record on {@code <f>.receipts}. Its value is an announcement without a plan, and its
 * headers hold the other components.
 *
 * @param slot a number for a version in the ring, or the name of a copy
 * @param copied the blocks whose records have been copied to the slot
 * @param score for the best version, as {@code metric=value}; empty otherwise
 * @param sites the scores behind that value
 */
record KeptVersion(
    String slot, Announcement announcement, BitSet copied, String score, SiteScores sites) {

  static final String INITIAL = "initial";
  static final String BEST = "best";

  private static final String COPIED = "anabranch.copied";
  private static final String SCORE = "anabranch.score";
  private static final String SITES = "anabranch.site-scores";

  /** The whole index, by slot. */
  static Map<String, KeptVersion> readAll(KafkaConnection connection, Topics topics) {
    Map<String, KeptVersion> index = new HashMap<>();
    CompactedTopic.forEach(
        connection,
        topics.receipts(),
        record -> {
          String key = record.key() == null ? "" : new String(record.key(), StandardCharsets.UTF_8);
          if (key.startsWith(VersionRing.INDEX) && Records.isMarked(record.value())) {
            String slot = key.substring(VersionRing.INDEX.length());
            index.put(
                slot,
                new KeptVersion(
                    slot,
                    Records.decodeAnnouncement(record.value()),
                    BitSet.valueOf(header(record, COPIED)),
                    new String(header(record, SCORE), StandardCharsets.UTF_8),
                    SiteScores.fromBytes(header(record, SITES))));
          }
        });
    return index;
  }

  private static byte[] header(ConsumerRecord<byte[], byte[]> record, String name) {
    Header header = record.headers().lastHeader(name);
    return header == null ? new byte[0] : header.value();
  }

  long version() {
    return announcement.modelVersion();
  }

  /** The same once these blocks have been copied, each as a full version. */
  KeptVersion withCopies(List<BlockVersion> blocks) {
    BitSet all = (BitSet) copied.clone();
    blocks.forEach(block -> all.set(block.block()));
    List<BlockVersion> versions =
        announcement.blocks().stream()
            .map(block -> all.get(block.block()) ? block.withSnapshot(null) : block)
            .toList();
    return new KeptVersion(slot, announcement.withBlocks(versions), all, score, sites);
  }

  ProducerRecord<byte[], byte[]> toRecord(Topics topics) {
    ProducerRecord<byte[], byte[]> record =
        new ProducerRecord<>(
            topics.receipts(),
            (VersionRing.INDEX + slot).getBytes(StandardCharsets.UTF_8),
            Records.encode(VersionRing.entry(announcement)));
    record.headers().add(COPIED, copied.toByteArray());
    record.headers().add(SCORE, score.getBytes(StandardCharsets.UTF_8));
    record.headers().add(SITES, sites.toBytes());
    return record;
  }
}
