// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.job.config.FederationConfig;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;
import picocli.CommandLine.ParseResult;

/** {@code --run} on a store of release 0.3, whose masked run 10 is running. */
class RunOptionTest {

  private static final Path STORED = Path.of("../../python/tests/fixtures/runs-1/run-store");

  @TempDir Path state;

  @BeforeEach
  void copyTheStore() throws IOException {
    for (String run : List.of("8", "10")) {
      Path folder = Files.createDirectories(state.resolve("run-store").resolve(run));
      for (String name : List.of("run.json", "status.json")) {
        Files.copy(STORED.resolve(run).resolve(name), folder.resolve(name));
      }
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "rounds",
        "page",
        "model info",
        "model export --output m.npz",
        "pause",
        "resume",
        "finish",
        "stop-after 1",
        "limit 5",
        "rollback best",
        "evaluate"
      })
  void runThatIsMissingWaitingOrOverIsRefused(String command) throws IOException {
    change(
        "10/status.json",
        it -> it.put("state", "QUEUED").put("reason", "waiting for north").putNull("startedAt"));

    assertFails(command + " --run 99", "there is no run 99");
    assertFails(command + " --run 10", "run 10 has not started (queued: waiting for north)");
    assertFails(command + " --run 8", "run 8 has ended (finished: the configured number");
    assertThat(run(command + " --run 8").err()).containsPattern("'anabranch run .* 8'");
    assertThat(run(command).err()).contains("--state needs --run");
  }

  @ParameterizedTest
  @CsvSource({
    "FAILED, 2030-01-01T00:00:00Z, 'anabranch run resume 10'",
    "QUEUED, , run 10 has no job at the moment",
    "ENDING, , run 10 has no job at the moment"
  })
  void runWithoutAJobCanBeReadButNotSteered(String runState, String until, String message)
      throws Exception {
    change("10/status.json", it -> it.put("state", runState).put("resumableUntil", until));

    assertFails("pause --run 10", message);
    assertThat(config("rounds --run 10").federation()).isEqualTo("default-run-10");
  }

  @Test
  void refusedRunIsCalledRefusedWithTheRemedyFirst() throws Exception {
    change(
        "10/status.json",
        it ->
            it.put("state", "FAILED")
                .put("outcome", "FAILED")
                .put("phase", "refused")
                .put("reasonCode", "refused")
                .put("reason", "by north")
                .put("remedy", "mask\nthe run")
                .put("resumableUntil", "2030-01-01T00:00:00Z"));
    String refusal = "run 10 was refused: mask the run; cause: by north";

    assertFails("pause --run 10", refusal);
    assertThat(config("rounds --run 10").federation()).isEqualTo("default-run-10");
    assertThat(SubmittedRun.find(state, 10).end())
        .contains(new SubmittedRun.End("REFUSED", "mask the run; cause: by north"));
    change("10/status.json", it -> it.putNull("startedAt"));
    assertFails("rounds --run 10", refusal);
    change("10/status.json", it -> it.putNull("resumableUntil"));
    assertFails("rounds --run 10", refusal);
  }

  @Test
  void runHasItsOwnSettingsAndTheServersAccess() throws Exception {
    change("10/run.json", it -> it.withObject("/effective").put("average.decay", "0.5"));
    Path file = state.resolve("server.yaml");
    Files.writeString(
        file,
        """
        federation: default
        kafka: {bootstrap-servers: "kafka:1", properties: {client.rack: a}}
        stop: {metric: dice, target: 0.9}
        """);

    FederationConfig config = config("pause --run 10", "--config", file.toString());

    assertThat(config.federation()).isEqualTo("default-run-10");
    assertThat(config.kafka().bootstrapServers()).isEqualTo("kafka:1");
    assertThat(config.kafka().properties()).containsEntry("client.rack", "a");
    assertThat(config.average().isOn()).isTrue();
    assertThat(config.round().stop().metric()).isNull();
  }

  @Test
  void brokersAreThoseOfTheRunningServerUnlessTheyAreSet() throws Exception {
    Files.writeString(
        state.resolve("run-store/manager.json"), "{\"format\":1,\"brokers\":[\"a:1\",\"b:2\"]}");

    assertThat(config("pause --run 10").kafka().bootstrapServers()).isEqualTo("a:1,b:2");
    assertThat(
            config("pause --run 10 --set kafka.bootstrap-servers=c:3").kafka().bootstrapServers())
        .isEqualTo("c:3");
  }

  @Test
  void unreadableStoreIsNamed() throws IOException {
    change("10/status.json", it -> it.put("format", 2));
    Files.writeString(state.resolve("run-store/8/status.json"), "{");

    assertFails("pause --run 10", "status.json was written by a newer release");
    assertFails("pause --run 8", "status.json is damaged");
    assertThat(CommandRun.of("pause", "--run", "1").err()).contains("no server keeps runs in");
  }

  @Test
  void suggestedCommandsNameTheRun() {
    StringWriter out = new StringWriter();
    CommandLine commands = Anabranch.commandLine().setOut(new PrintWriter(out));
    ParseResult parsed = commands.parseArgs("pause", "--run", "10");

    RunOption.completeSuggestions(parsed);
    commands
        .getSubcommands()
        .get("pause")
        .getOut()
        .println("'./anabranch resume', 'anabranch rollback 3', 'anabranch run resume 1'");

    assertThat(out.toString().strip())
        .isEqualTo(
            "'./anabranch run resume 10', 'anabranch rollback 3 --run 10', 'anabranch run resume 1'");
  }

  private void assertFails(String line, String message) {
    CommandRun run = run(line);

    assertThat(run.exitCode()).as(run.err()).isEqualTo(1);
    assertThat(run.err()).contains(message).hasLineCount(1);
  }

  private CommandRun run(String line) {
    return CommandRun.of(arguments(line));
  }

  private FederationConfig config(String line, String... more) throws Exception {
    ParseResult parsed = Anabranch.commandLine().parseArgs(arguments(line, more));
    CommandLine command = parsed.subcommand().commandSpec().commandLine();
    return ((FederationOptions) command.getMixins().get("options")).load();
  }

  private String[] arguments(String line, String... more) {
    return Stream.of(line.split(" "), more, new String[] {"--state", state.toString()})
        .flatMap(Stream::of)
        .toArray(String[]::new);
  }

  private void change(String name, Consumer<ObjectNode> change) throws IOException {
    Path file = state.resolve("run-store").resolve(name);
    ObjectNode content = (ObjectNode) new ObjectMapper().readTree(file.toFile());
    change.accept(content);
    Files.writeString(file, content.toString());
  }
}
