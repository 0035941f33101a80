// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.broker;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Field;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import kafka.server.ControllerServer;
import kafka.server.KafkaRaftServer;
import org.apache.kafka.server.policy.CreateTopicPolicy;
import org.apache.kafka.storage.internals.checkpoint.CleanShutdownFileHandler;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import scala.Option;

/** Kafka ends the JVM if its directory is deleted before all of its threads have ended. */
@Tag("slow")
class BrokerShutdownTest {
  @TempDir Path directory;

  /** Delays the shutdown as a busy disk would. */
  public static final class SlowToClose implements CreateTopicPolicy {
    private static volatile boolean isClosed;

    @Override
    public void close() {
      try {
        Thread.sleep(Duration.ofSeconds(20));
        isClosed = true;
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }

    @Override
    public void validate(RequestMetadata request) {}

    @Override
    public void configure(Map<String, ?> configs) {}
  }

  private Path cleanShutdownFile() {
    return directory.resolve(CleanShutdownFileHandler.CLEAN_SHUTDOWN_FILE_NAME);
  }

  @Test
  void interruptedCallerWaitsForTheEnd() {
    LocalBroker broker = LocalBroker.start(LocalBrokerSettings.keptIn(directory));
    Thread.currentThread().interrupt();

    broker.close();

    assertThat(Thread.interrupted()).isTrue();
    assertThat(cleanShutdownFile()).exists();
  }

  @Test
  @Tag("full")
  void slowShutdownIsNotCutShort() {
    Map<String, String> slow =
        Map.of("create.topic.policy.class.name", SlowToClose.class.getName());

    LocalBroker.start(LocalBrokerSettings.keptIn(directory).withProperties(slow)).close();

    assertThat(SlowToClose.isClosed).isTrue();
  }

  @Test
  @Tag("full")
  @Timeout(120)
  void brokerEndsCleanlyWithoutAnAnswerFromItsController() throws Exception {
    LocalBroker broker = LocalBroker.start(LocalBrokerSettings.keptIn(directory));
    Field controller = KafkaRaftServer.class.getDeclaredField("controller");
    controller.setAccessible(true);
    ((ControllerServer) ((Option<?>) controller.get(broker.server())).get())
        .socketServer()
        .stopProcessingRequests();

    broker.close();

    assertThat(cleanShutdownFile()).exists();
  }
}
