// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import picocli.CommandLine;

@Tag("slow")
class ClientCommandTest {

  @TempDir Path directory;

  @ParameterizedTest
  @CsvSource({
    "--uplink=1mb, bandwidth '1mb' is not a number and one of bit",
    "--downlink=fast, bandwidth 'fast' is not a number and one of bit",
    "--memory=much, '''much'' is not a number and a unit'",
    "--share=4/3, share '4/3' is not I/N with I from 1 to N",
    "--share=0/3, share '0/3' is not I/N with I from 1 to N",
    "--share=1, share '1' is not I/N with I from 1 to N",
    "--share=1/100000, cannot be divided among 100000 clients",
    "--partition=odd, partition 'odd' is not one of iid",
    "--dataset=flowers, dataset 'flowers' is unknown",
    "--held-out=1, must be at least 0 and below 1",
    "--held-out=few, --held-out"
  })
  void wrongArgumentIsRefusedWithWhatIsExpected(String argument, String words) {
    CommandRun run = client("--id=ann", "--state=" + directory, argument);

    assertThat(run.exitCode()).isEqualTo(2);
    assertThat(run.err()).contains(words);
    assertThat(run.out()).isEmpty();
  }

  @Test
  void idOfOtherCharactersIsRefused() {
    CommandRun run = client("--id=Ann Example", "--state=" + directory);

    assertThat(run.exitCode()).isEqualTo(2);
    assertThat(run.err()).contains("client id 'Ann Example' must be 1 to 128 characters");
  }

  @Test
  void keyIsAskedForWhereTheFederationWantsSignatures() {
    CommandRun run = client("--id=ann", "--state=" + directory, "--set=auth=signed");

    assertThat(run.exitCode()).isEqualTo(2);
    assertThat(run.err()).contains("generate a key with 'anabranch clients key --out ann.pem'");
  }

  @Test
  void invitationSaysAllThatTheFederationsConfigurationWould() throws IOException {
    String file = directory.resolve("ann.invite").toString();
    String[] invite = {
      "invite",
      "ann",
      "--output=" + file,
      "--set=federation=mnist",
      "--brokers=no-such.invalid:1",
      "--set=kafka.bootstrap-servers=localhost:1"
    };
    assertThat(CommandRun.of(invite).exitCode()).isZero();

    CommandRun run =
        CommandRun.of("client", "--invitation=" + file, "--state=" + directory.resolve("state"));
    assertThat(run.out())
        .startsWith("connecting to federation 'mnist' at no-such.invalid:1; state");
    assertThat(run.err()).contains("client ann failed");

    assertThat(CommandRun.of("client", "--invitation=" + directory + "/none").err())
        .contains("there is no file " + directory);

    CommandRun both = client("--invitation=" + file);
    assertThat(both.exitCode()).isEqualTo(2);
    assertThat(both.err()).contains("remove --id, --config and --set");
  }

  @Test
  void missingFilesAreNamed() {
    CommandRun run = client("--id=ann", "--state=" + directory, "--data=" + directory);

    assertThat(run.exitCode()).isEqualTo(1);
    assertThat(run.err()).contains(directory.resolve("train-images-idx3-ubyte").toString());
  }

  @Test
  void damagedStateIsRefusedWithWhatToDo() throws IOException {
    Files.writeString(directory.resolve("state.json"), "{");

    CommandRun run = client("--id=ann", "--state=" + directory);

    assertThat(run.exitCode()).isEqualTo(1);
    assertThat(run.err())
        .contains("state.json is damaged", "delete " + directory.resolve("state.json"));
  }

  @Test
  void serverThatDoesNotExistIsNamed() {
    CommandRun run =
        CommandRun.of(
            "client",
            "--id=ann",
            "--state=" + directory,
            "--set=federation=mnist",
            "--set=kafka.bootstrap-servers=no-such-host.invalid:9092");

    assertThat(run.exitCode()).isEqualTo(1);
    assertThat(run.err()).contains("client ann failed", "bootstrap");
  }

  @Test
  @Tag("full")
  void clusterThatIsAwayIsNamedAndTriedAgain() throws Exception {
    StringWriter out = new StringWriter();
    CommandLine commands = Anabranch.commandLine();
    commands.setOut(new PrintWriter(out, true)).setErr(new PrintWriter(new StringWriter()));
    Thread client =
        new Thread(() -> commands.execute(arguments("--id=ann", "--state=" + directory)));
    client.start();

    long deadline = System.nanoTime() + 60_000_000_000L;
    while (!out.toString().contains("retrying")) {
      assertThat(System.nanoTime()).as(out.toString()).isLessThan(deadline);
      Thread.sleep(100);
    }
    client.interrupt();
    client.join(120_000);

    assertThat(out.toString()).contains("problem with localhost:1,");
    assertThat(client.isAlive()).isFalse();
  }

  private static CommandRun client(String... more) {
    return CommandRun.of(arguments(more));
  }

  private static String[] arguments(String... more) {
    List<String> arguments =
        new ArrayList<>(
            List.of(
                "client", "--set=federation=mnist", "--set=kafka.bootstrap-servers=localhost:1"));
    arguments.addAll(List.of(more));
    return arguments.toArray(String[]::new);
  }
}
