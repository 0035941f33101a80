// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.kafka.broker.LocalBroker;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.junit.jupiter.api.Test;

class StrayCheckInsTest {

  @Test
  void everyOtherKeyIsRemovedFromItsPartition() throws Exception {
    String topic = "stray.clients";
    Properties operator = new Properties();
    operator.put("bootstrap.servers", LocalBroker.shared().bootstrapServers());
    try (Admin admin = Admin.create(operator);
        KafkaProducer<byte[], byte[]> producer =
            new KafkaProducer<>(operator, new ByteArraySerializer(), new ByteArraySerializer())) {
      admin.createTopics(List.of(new NewTopic(topic, 2, (short) 1))).all().get();
      for (int partition = 0; partition < 2; partition++) {
        for (String name : List.of("north", "junk-1", "junk-2")) {
          byte[] key = name.getBytes(StandardCharsets.UTF_8);
          producer.send(new ProducerRecord<>(topic, partition, key, new byte[100])).get();
        }
      }
    }

    assertThat(StrayCheckIns.remove(operator, topic, Set.of("north"))).isEqualTo(4);
    assertThat(StrayCheckIns.remove(operator, topic, Set.of("north"))).isZero();
    assertThat(StrayCheckIns.remove(operator, topic, Set.of())).isEqualTo(2);
  }
}
