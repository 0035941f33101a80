// SPDX-License-Identifier: Apache-2.0
package anabranch.job.testkit;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.topic.KafkaConnection;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Restores single-partition topics from a text file at their original offsets, to which a savepoint
 * refers. A line is {@code topic offset key value}, with key and value in Base64 or "-" for null,
 * or {@code begin} or {@code commit} around a transaction, whose marker takes up an offset.
 */
public final class TopicDump {
  private TopicDump() {}

  /** Writes the records to topics that exist and are empty. */
  public static void replay(Path file, KafkaConnection connection) throws Exception {
    Map<String, Object> settings =
        Map.of(
            "bootstrap.servers",
            connection.bootstrapServers(),
            "transactional.id",
            "topic-dump",
            "linger.ms",
            "0");
    try (KafkaProducer<byte[], byte[]> plain = connection.openProducer();
        KafkaProducer<byte[], byte[]> transactional =
            new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
      transactional.initTransactions();
      KafkaProducer<byte[], byte[]> producer = plain;
      for (String line : Files.readAllLines(file)) {
        if (line.equals("begin")) {
          transactional.beginTransaction();
          producer = transactional;
        } else if (line.equals("commit")) {
          transactional.commitTransaction();
          producer = plain;
        } else {
          String[] fields = line.split(" ");
          long offset =
              producer
                  .send(new ProducerRecord<>(fields[0], 0, bytes(fields[2]), bytes(fields[3])))
                  .get()
                  .offset();
          assertThat(offset).as("offset in %s", fields[0]).isEqualTo(Long.parseLong(fields[1]));
        }
      }
    }
  }

  private static byte[] bytes(String field) {
    return field.equals("-") ? null : Base64.getDecoder().decode(field);
  }
}
