// SPDX-License-Identifier: Apache-2.0
package anabranch.job.testkit;

import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Opens consumers of plain records. */
public final class Consumers {

  private Consumers() {}

  /** Sees what was committed. */
  public static KafkaConsumer<byte[], byte[]> committed(String bootstrapServers) {
    return open(bootstrapServers, "read_committed");
  }

  /** Sees what was written, committed or not. */
  public static KafkaConsumer<byte[], byte[]> uncommitted(String bootstrapServers) {
    return open(bootstrapServers, "read_uncommitted");
  }

  private static KafkaConsumer<byte[], byte[]> open(String bootstrapServers, String isolation) {
    return new KafkaConsumer<>(
        Map.of(
            "bootstrap.servers", bootstrapServers,
            "isolation.level", isolation,
            "enable.auto.commit", "false"),
        new ByteArrayDeserializer(),
        new ByteArrayDeserializer());
  }
}
