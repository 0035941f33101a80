// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.client.topic.CompactedTopic;
import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.avro.Records;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.storage.Directories;
import anabranch.server.runs.store.Run;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.kafka.clients.consumer.ConsumerRecord;

/** Copies a run's exact sums from their topic to {@code sums.bin}; see docs/protocol.md. */
final class StoredSums {

  private static final String HEADER = "anabranch sums 1\n";

  private StoredSums() {}

  static void write(Run run, KafkaConnection connection) throws IOException {
    Path file = run.folder().resolve("sums.bin");
    try (OutputStream out = new BufferedOutputStream(Files.newOutputStream(file))) {
      out.write(HEADER.getBytes(StandardCharsets.US_ASCII));
      CompactedTopic.forEach(
          connection, run.topics().of(Topic.AVERAGE), record -> copy(record, out));
    } catch (UncheckedIOException e) {
      throw e.getCause();
    }
    Directories.syncFile(file);
  }

  private static void copy(ConsumerRecord<byte[], byte[]> record, OutputStream out) {
    if (record.key() == null
        || record.value() == null
        || !new String(record.key(), StandardCharsets.UTF_8).startsWith(ExactSum.KEY)) {
      return;
    }
    Bytes sum = Records.decodeModelSegment(record.value()).values();
    try {
      out.write(sum.array(), sum.offset(), sum.length());
      out.write(ExactSum.digest(sum).toBytes());
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
