// SPDX-License-Identifier: Apache-2.0
package anabranch.job.sums;

import java.io.IOException;
import java.time.Duration;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.flink.api.connector.sink2.Sink;
import org.apache.flink.api.connector.sink2.SinkWriter;
import org.apache.flink.api.connector.sink2.WriterInitContext;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Writes each record at once, and fails the job if it cannot. Kafka's connector would report that
 * again as it is closed, which ends the TaskManager's process.
 *
 * @param client what any Kafka client needs to connect
 */
record TotalsSink(String topic, Properties client) implements Sink<byte[]> {

  @Override
  public SinkWriter<byte[]> createWriter(WriterInitContext context) {
    Properties settings = new Properties();
    settings.putAll(client);
    settings.put(ProducerConfig.LINGER_MS_CONFIG, "0");
    KafkaProducer<byte[], byte[]> producer =
        new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    return new SinkWriter<>() {
      @Override
      public void write(byte[] value, Context time) throws IOException, InterruptedException {
        try {
          producer.send(new ProducerRecord<>(topic, 0, null, value)).get();
        } catch (ExecutionException e) {
          throw new IOException("cannot write to " + topic, e.getCause());
        }
      }

      @Override
      public void flush(boolean endOfInput) {}

      @Override
      public void close() {
        producer.close(Duration.ZERO);
      }
    };
  }
}
