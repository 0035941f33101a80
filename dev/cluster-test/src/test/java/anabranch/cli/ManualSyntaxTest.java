// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import picocli.CommandLine;
import picocli.CommandLine.MissingParameterException;
import picocli.CommandLine.ParseResult;

/** Covers every page, including the commands that take too long to run, such as experiments. */
@Tag("slow")
class ManualSyntaxTest {

  private static final CommandLine COMMANDS = Anabranch.commandLine();

  @TempDir Path folder;

  static Stream<Arguments> commands() throws IOException {
    return each(Manual::commands);
  }

  static Stream<Arguments> mentionedCommands() throws IOException {
    return each(Manual::mentionedCommands);
  }

  static Stream<Arguments> configurations() throws IOException {
    return each(page ->
        Manual.blocks(page, "yaml").stream()
            .filter(yaml -> !yaml.startsWith("# site.yaml") && !yaml.startsWith("# study.yaml"))
            // A question, or a part of one.
            .filter(yaml -> !yaml.matches("(?s)\\s*(kind|where|derive|summary):.*"))
            // Only a submitted run or a simulation may say this.
            .filter(yaml -> !yaml.startsWith("encoding.preset: auto"))
            .toList());
  }

  @ParameterizedTest(name = "{0}: {1}")
  @MethodSource
  void commands(String page, String command) {
    List<CommandLine> parsed = parse(command).asCommandLineList();

    assertThat(parsed.get(parsed.size() - 1).getSubcommands()).as("needs a subcommand").isEmpty();
  }

  @ParameterizedTest(name = "{0}: {1}")
  @MethodSource
  void mentionedCommands(String page, String command) {
    try {
      assertThat(parse(command.replace("KIND", "masked")).unmatched()).isEmpty();
    } catch (MissingParameterException incomplete) {
      // Prose may name an option without its value.
      assertThat(incomplete.getCommandLine().getUnmatchedArguments()).isEmpty();
    }
  }

  @ParameterizedTest(name = "{0}: {1}")
  @MethodSource
  void configurations(String page, String yaml) throws IOException {
    String file = Files.writeString(folder.resolve("federation.yaml"), withKeys(yaml)).toString();
    List<String> check = new ArrayList<>(List.of("config", "check", file));
    if (!yaml.contains("federation:")) {
      check.addAll(List.of("--set=federation=f", "--set=kafka.bootstrap-servers=broker:9092"));
    }
    if (yaml.contains("only with downlink.preset")) {
      check.add("--set=downlink.preset=top-k(0.5, f16)");
    }

    CommandRun run = CommandRun.of(check.toArray(String[]::new));

    assertThat(run.exitCode()).as(run.out() + run.err()).isZero();
  }

  /** Replaces the abbreviated keys with real ones. */
  private String withKeys(String yaml) {
    if (!yaml.contains("…")) {
      return yaml;
    }
    String job = CommandRun.of("keys", "new", "--out=" + folder.resolve("job.key")).out().strip();
    String printed = CommandRun.of("keys", "openers", "--out=" + folder.resolve("openers")).out();
    return yaml.replaceFirst("job-key: \\S+", "job-key: " + job)
        .replaceFirst("openers: \\S+", printed.substring(printed.indexOf("openers: ")).strip());
  }

  private static ParseResult parse(String command) {
    return COMMANDS.parseArgs(Manual.words(command));
  }

  private static Stream<Arguments> each(Function<String, List<String>> examples)
      throws IOException {
    return Manual.pages().stream()
        .flatMap(page -> examples.apply(page).stream().map(text -> Arguments.of(page, text)));
  }
}
