// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.protocol.Topics;
import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.Enrolment;
import java.nio.charset.StandardCharsets;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.InterruptException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** To whom clients' names belong, as operators write it on {@code <f>.roster} and read it there. */
public final class RosterTopic {

  private static final Logger LOG = LoggerFactory.getLogger(RosterTopic.class);

  private final KafkaConnection connection;
  private final String topic;

  public RosterTopic(KafkaConnection connection, Topics topics) {
    this.connection = connection;
    this.topic = topics.roster();
  }

  /**
   * The newest word on each client, by id.
   *
   * @throws KafkaException if the topic is missing or cannot be read
   */
  public TreeMap<String, Enrolment> read() {
    TreeMap<String, Enrolment> clients = new TreeMap<>();
    CompactedTopic.forEach(connection, topic, record -> take(record, clients));
    return clients;
  }

  private static void take(
      ConsumerRecord<byte[], byte[]> record, TreeMap<String, Enrolment> clients) {
    if (record.key() == null) {
      return;
    }
    String clientId = new String(record.key(), StandardCharsets.UTF_8);
    if (record.value() == null) {
      clients.remove(clientId);
      return;
    }
    try {
      clients.put(clientId, JsonRecords.decodeEnrolment(record.value()));
    } catch (UnreadableRecordException e) {
      // The job passes over it as well, and tells of it on the rejected topic.
      LOG.warn("record {} of {} is not an enrollment", record.offset(), record.topic(), e);
    }
  }

  /**
   * Returns when the cluster has what an operator says of a client.
   *
   * @throws KafkaException if it did not take it
   */
  public void write(Enrolment enrolment) {
    byte[] key = enrolment.clientId().getBytes(StandardCharsets.UTF_8);
    try (KafkaProducer<byte[], byte[]> producer = connection.openProducer()) {
      producer.send(new ProducerRecord<>(topic, key, JsonRecords.encode(enrolment))).get();
    } catch (ExecutionException e) {
      throw new KafkaException("cannot write the enrollment to %s".formatted(topic), e.getCause());
    } catch (InterruptedException e) {
      throw new InterruptException(e);
    }
  }
}
