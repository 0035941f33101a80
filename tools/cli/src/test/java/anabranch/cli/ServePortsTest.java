// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.kafka.broker.FreePort;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ServePortsTest {
  @TempDir Path folder;

  @ParameterizedTest
  @CsvSource({
    "--port=FREE --web-port=FREE, --port and --web-port are both FREE",
    "--port=FREE --address=localhost:FREE, --port FREE is a port of the broker",
    "--port=FREE --address=localhost --bind=FREE, --port FREE is a port of the broker",
    "--port=BROKER, --port BROKER is a port of the broker",
    "--port=65536, --port must be from 0 to 65535"
  })
  void portThatIsNamedTwiceIsRefusedBeforeAnythingIsStored(String options, String message)
      throws IOException {
    Path config = Files.writeString(folder.resolve("federation.yaml"), "federation: f\n");
    Path state = folder.resolve("state");
    String free = Integer.toString(FreePort.find());
    // Holding the broker's port ends a serve that has accepted the options.
    try (ServerSocket held = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      String broker = Integer.toString(held.getLocalPort());
      String line =
          "serve\n--config=%s\n--state=%s\n--set=kafka.bootstrap-servers=localhost:%s\n%s"
              .formatted(
                  config,
                  state,
                  broker,
                  options.replace("FREE", free).replace("BROKER", broker).replace(' ', '\n'));
      CommandRun run = CommandRun.of(line.split("\n"));

      assertThat(run.err()).contains(message.replace("FREE", free).replace("BROKER", broker));
      assertThat(run.exitCode()).isEqualTo(2);
      assertThat(state).doesNotExist();
    }
  }
}
