// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class FlinkOptionsTest {
  @TempDir Path folder;

  private CommandRun run(String command, String... options) throws IOException {
    Path config =
        Files.writeString(
            folder.resolve("federation.yaml"),
            "{federation: f, kafka: {bootstrap-servers: 'localhost:1'}, checkpoint: {dir: /none}}");
    return CommandRun.of(
        Stream.concat(Stream.of(command, "--config=" + config), Stream.of(options))
            .toArray(String[]::new));
  }

  @ParameterizedTest
  @CsvSource({
    "--flink=http://a:Zq7/Zq7@localhost:1, must be a URL",
    "--flink=http://a:1/Zq7@localhost:1, must be a URL",
    "--flink=a:Zq7%@localhost:1, must be a URL",
    "--flink=http://localhost:1?token=Zq7, must be a URL",
    "--flink=http://localhost:1 --flink-ca=a, need an https address",
    "--flink=https://localhost:1 --flink-key=a, needs --flink-cert",
    "--flink=https://localhost:1 --flink-token-file=a --flink-password-file=a, not both"
  })
  void wrongOptionsAreRefusedWithoutTheirSecrets(String options, String message)
      throws IOException {
    for (String command : List.of("run-manager", "doctor")) {
      CommandRun run = run(command, options.split(" "));

      assertThat(run.err()).contains(message).doesNotContain("Zq7");
      assertThat(run.exitCode()).isEqualTo(2);
    }
  }

  @Test
  void runManagerSendsTheFilesLoginAndReportsItsRejection() throws IOException {
    List<String> logins = new CopyOnWriteArrayList<>();
    HttpServer proxy = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    proxy.createContext(
        "/",
        request -> {
          logins.add(request.getRequestHeaders().getFirst("Authorization"));
          request.sendResponseHeaders(401, -1);
          request.close();
        });
    proxy.start();
    try {
      CommandRun run =
          run(
              "run-manager",
              "--flink=http://a:Zq7@Zq7@127.0.0.1:" + proxy.getAddress().getPort(),
              "--flink-token-file=" + Files.writeString(folder.resolve("token"), "Zq7-token\n"),
              "--verbose");

      assertThat(logins).containsExactly("Bearer Zq7-token");
      assertThat(run.err()).contains("is not sent", "answers 401").doesNotContain("Zq7");
      assertThat(run.exitCode()).isEqualTo(1);
    } finally {
      proxy.stop(0);
    }
  }
}
