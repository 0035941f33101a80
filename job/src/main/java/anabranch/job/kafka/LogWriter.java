// SPDX-License-Identifier: Apache-2.0
package anabranch.job.kafka;

import anabranch.protocol.Topics;
import anabranch.udf.message.OutputRecord;
import java.time.Duration;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.InterruptException;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Writes single records without a transaction. It connects when the first one is written. */
final class LogWriter implements AutoCloseable {
  private final Topics topics;
  private final Properties properties = new Properties();
  private KafkaProducer<byte[], byte[]> producer;

  LogWriter(Topics topics, Properties clientProperties) {
    this.topics = topics;
    properties.putAll(clientProperties);
    properties.setProperty(ProducerConfig.ACKS_CONFIG, "all");
    properties.setProperty(ProducerConfig.LINGER_MS_CONFIG, "0");
    // Readers ignore a repeated record, and a restored broker would reject old sequence numbers.
    properties.setProperty(ProducerConfig.ENABLE_IDEMPOTENCE_CONFIG, "false");
  }

  /** Returns once all replicas have the record. */
  void write(OutputRecord record) {
    String topic = topics.of(record.topic());
    try {
      producer()
          .send(new ProducerRecord<>(topic, record.partition(), record.key(), record.value()))
          .get();
    } catch (InterruptedException e) {
      throw new InterruptException(e);
    } catch (ExecutionException e) {
      throw new KafkaException("cannot write to " + topic, e.getCause());
    }
  }

  private synchronized KafkaProducer<byte[], byte[]> producer() {
    if (producer == null) {
      producer =
          new KafkaProducer<>(properties, new ByteArraySerializer(), new ByteArraySerializer());
    }
    return producer;
  }

  @Override
  public synchronized void close() {
    if (producer != null) {
      producer.close(Duration.ZERO);
    }
  }
}
