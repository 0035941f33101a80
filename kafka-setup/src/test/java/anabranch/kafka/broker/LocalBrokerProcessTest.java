// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.broker;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.config.ConfigResource;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;

/** The life of one broker, from its start to its end: to start a process takes long. */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("full")
class LocalBrokerProcessTest {

  private static final String TOPIC = "demo.model";
  private static final String PROPERTY = "transaction.max.timeout.ms";

  private static LocalBrokerProcess broker;

  @BeforeAll
  static void startBroker() {
    broker =
        LocalBrokerProcess.start(
            LocalBrokerSettings.temporary().withProperties(Map.of(PROPERTY, "60000")));
  }

  @AfterAll
  static void stopBroker() {
    broker.close();
  }

  @Test
  @Order(1)
  void propertiesOfKafkasOwnReachTheProcess() throws Exception {
    ConfigResource settings =
        new ConfigResource(ConfigResource.Type.BROKER, "" + BrokerProperties.NODE_ID);
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker.bootstrapServers()))) {
      assertThat(
              admin
                  .describeConfigs(List.of(settings))
                  .all()
                  .get()
                  .get(settings)
                  .get(PROPERTY)
                  .value())
          .isEqualTo("60000");
    }
  }

  @Test
  @Order(2)
  void killedBrokerComesBackWithWhatWasCommittedAndTransactionsWork() {
    String servers = broker.bootstrapServers();
    TestRecords records = new TestRecords(servers);
    records.createTopic(TOPIC);
    records.commit(TOPIC, "writer", "one", "two");
    try (Producer<String, String> open = records.leaveOpen(TOPIC, "writer", "never committed")) {
      broker.kill();
      open.close(Duration.ZERO);
    }

    broker.restart();

    assertThat(broker.bootstrapServers()).isEqualTo(servers);
    // A writer with the same transactional id aborts what its predecessor left open.
    records.commit(TOPIC, "writer", "three");
    assertThat(records.readCommitted(TOPIC)).containsExactly("one", "two", "three");
  }

  @Test
  @Order(3)
  void closeEndsTheProcessAndDeletesTemporaryData() {
    ProcessHandle process = ProcessHandle.of(broker.pid()).orElseThrow();
    Path directory = broker.log().getParent();

    broker.close();

    assertThat(process.isAlive()).isFalse();
    assertThat(directory).doesNotExist();
  }

  @Test
  void reasonOfAFailedStartReachesTheCaller(@TempDir Path directory) throws IOException {
    try (ServerSocket other = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      LocalBrokerSettings settings =
          LocalBrokerSettings.keptIn(directory).withPort(other.getLocalPort());
      assertThatThrownBy(() -> LocalBrokerProcess.start(settings))
          .isInstanceOf(BrokerStartException.class)
          .hasMessageContaining("port %d of localhost is in use", other.getLocalPort());
    }
  }
}
