// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.doctor;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.InvalidRecordException;
import org.apache.kafka.common.errors.InterruptException;
import org.apache.kafka.common.errors.RecordTooLargeException;
import org.apache.kafka.common.errors.UnsupportedCompressionTypeException;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Finds out whether the size limit of a topic holds for decompressed batches. A broker may report
 * {@code compression.type=uncompressed} and still store what the producer sends, so this writes a
 * record to a temporary topic with the same settings.
 */
final class CompressionTrial {

  private static final String LIMIT = "max.message.bytes";
  private static final List<String> COPIED =
      List.of("compression.type", "min.insync.replicas", LIMIT);
  private static final int LARGEST = 16 << 20;
  private static final int EXCESS = 64 << 10;

  private CompressionTrial() {}

  /** Whether the brokers take a record that is larger than the topic's limit once decompressed. */
  static boolean acceptsExcess(KafkaProbe kafka, String like, String trial)
      throws NotCheckedException {
    Config settings = kafka.topicSettings(List.of(like)).get(like);
    long limit = KafkaProbe.number(settings, LIMIT);
    if (limit > LARGEST) {
      throw new NotCheckedException("%s is too high to try".formatted(LIMIT));
    }
    Map<String, String> own = new HashMap<>();
    for (String key : COPIED) {
      ConfigEntry entry = settings.get(key);
      if (entry != null && entry.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG) {
        own.put(key, entry.value());
      }
    }
    int replicas = kafka.descriptions().get(like).partitions().get(0).replicas().size();
    KafkaProbe.await(
        kafka
            .admin()
            .createTopics(List.of(new NewTopic(trial, 1, (short) replicas).configs(own)))
            .all(),
        "creating topic " + trial);
    try {
      return accepts(kafka, trial, (int) limit + EXCESS);
    } finally {
      KafkaProbe.await(kafka.admin().deleteTopics(List.of(trial)).all(), "deleting topic " + trial);
    }
  }

  private static boolean accepts(KafkaProbe kafka, String topic, int bytes)
      throws NotCheckedException {
    Map<String, Object> properties = kafka.clientProperties();
    properties.put(ProducerConfig.COMPRESSION_TYPE_CONFIG, "gzip");
    properties.put(ProducerConfig.MAX_REQUEST_SIZE_CONFIG, bytes + EXCESS);
    properties.put(ProducerConfig.BUFFER_MEMORY_CONFIG, 2L * bytes);
    properties.put(ProducerConfig.MAX_BLOCK_MS_CONFIG, 60_000);
    properties.put(ProducerConfig.DELIVERY_TIMEOUT_MS_CONFIG, 60_000);
    properties.put(ProducerConfig.REQUEST_TIMEOUT_MS_CONFIG, 30_000);
    properties.put(ProducerConfig.LINGER_MS_CONFIG, 0);
    try (KafkaProducer<byte[], byte[]> producer =
        new KafkaProducer<>(properties, new ByteArraySerializer(), new ByteArraySerializer())) {
      producer.send(new ProducerRecord<>(topic, new byte[bytes])).get();
      return true;
    } catch (ExecutionException e) {
      if (e.getCause() instanceof RecordTooLargeException
          || e.getCause() instanceof InvalidRecordException
          || e.getCause() instanceof UnsupportedCompressionTypeException) {
        return false;
      }
      throw new NotCheckedException(
          "%s, while writing to %s".formatted(e.getCause().getMessage(), topic), e);
    } catch (InterruptedException e) {
      throw new InterruptException(e);
    }
  }
}
