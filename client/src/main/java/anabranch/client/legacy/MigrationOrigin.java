// SPDX-License-Identifier: Apache-2.0
package anabranch.client.legacy;

import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Topics;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Receipt;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.model.ModelManifest;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.header.Header;

/**
 * Where a migrated federation came from. It is stored as JSON in a header of the new manifest
 * record, which every site may read.
 *
 * @param format of this record, {@link #FORMAT}
 * @param federation name of the original
 * @param manifest SHA-256 of the original manifest record, hexadecimal
 * @param sequence of the newest announcement that was migrated
 * @param blockVersions the version of each block in that announcement
 * @param withSavepoint whether the job's state was migrated too
 * @param aggregated for each recent plan id, the clients whose updates are part of the model
 */
public record MigrationOrigin(
    int format,
    String federation,
    String manifest,
    long sequence,
    List<Long> blockVersions,
    boolean withSavepoint,
    Map<Long, List<String>> aggregated) {
  /** The name of the Kafka header. */
  public static final String HEADER = "anabranch.migrated-from";

  private static final int FORMAT = 1;

  /** A record may have 900,000 bytes, and a broker accepts 1 MiB by default. */
  private static final int MAX_RECEIPT_BYTES = 100_000;

  private static final ObjectMapper JSON =
      new ObjectMapper().disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES);

  /** Describes the current state of a federation. */
  public static MigrationOrigin of(LegacyFederation source, boolean withSavepoint) {
    Announcement head = source.head();
    Map<Long, List<String>> aggregated = new TreeMap<>();
    if (head.plan() != null) {
      aggregated.put(head.plan().planId(), List.of());
    }
    int bytes = 0;
    for (Announcement announcement : source.announcements()) {
      RoundReceipts round = announcement.receipts();
      if (round != null && !aggregated.containsKey(round.planId())) {
        List<String> clients =
            round.receipts().stream()
                .filter(receipt -> receipt.outcome() == Outcome.FOLDED)
                .map(Receipt::clientId)
                .toList();
        bytes += clients.stream().mapToInt(client -> client.length() + 3).sum();
        if (bytes <= MAX_RECEIPT_BYTES) {
          aggregated.put(round.planId(), clients);
        }
      }
    }
    return new MigrationOrigin(
        FORMAT,
        source.topics().federation(),
        head.manifest().toHex(),
        head.sequence(),
        head.blocks().stream().map(BlockVersion::version).toList(),
        withSavepoint,
        aggregated);
  }

  /** The origin in a manifest record; empty if its federation was not migrated. */
  public static Optional<MigrationOrigin> in(ConsumerRecord<byte[], byte[]> manifest) {
    Header header = manifest.headers().lastHeader(HEADER);
    if (header == null) {
      return Optional.empty();
    }
    try {
      JsonNode tree = JSON.readTree(header.value());
      if (tree.path("format").asInt() > FORMAT) {
        throw new IllegalStateException(
            "a newer release migrated '%s': use that release".formatted(manifest.topic()));
      }
      return Optional.of(JSON.treeToValue(tree, MigrationOrigin.class));
    } catch (IOException e) {
      throw new IllegalStateException(
          "header %s in '%s' is damaged: %s".formatted(HEADER, manifest.topic(), e.getMessage()),
          e);
    }
  }

  /** The first manifest record of a federation; empty if it has no model. */
  public static Optional<ConsumerRecord<byte[], byte[]>> manifestRecord(
      KafkaConnection connection, Topics topics) {
    return new TopicScan(connection, topics.model())
        .find(record -> ModelManifest.KEY.equals(TopicScan.key(record)) && record.value() != null);
  }

  /** The value of the header. */
  public byte[] toJson() {
    try {
      return JSON.writeValueAsBytes(this);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
