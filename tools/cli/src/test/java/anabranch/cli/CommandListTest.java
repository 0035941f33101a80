// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParseResult;

/** The top-level help, and options before a command's name. */
class CommandListTest {

  @Test
  void listNamesEveryCommandOnce() {
    Set<String> commands = new HashSet<>(Anabranch.commandLine().getSubcommands().keySet());
    commands.remove("help");

    assertThat(CommandList.names()).containsExactlyInAnyOrderElementsOf(commands);
  }

  @Test
  void pythonPackageHasTheSameList() {
    assertThat(Path.of("../../python/src/anabranch/_commands/help.txt"))
        .hasContent(CommandList.text());
  }

  @Test
  void onlyTheTopLevelShowsTheList() {
    assertThat(CommandRun.of("--help").out()).isEqualTo(CommandList.text());
    assertThat(CommandRun.of("model", "--help").out()).startsWith("Usage: anabranch model ");
    assertThat(CommandRun.of("--help", "pause").out()).startsWith("Usage: anabranch pause ");
  }

  @Test
  void contributedCommandIsAppended() {
    CommandLine commands = Anabranch.commandLine();
    CommandSpec own = CommandSpec.create();
    own.usageMessage().description("Does more.");
    commands.addSubcommand("more", own);

    assertThat(commands.getUsageMessage()).containsPattern("Other commands:\\s+more +Does more.");
  }

  @ParameterizedTest
  @CsvSource({
    "--run 2 pause, pause, --run, 2",
    "--verbose --run=2 rounds --last 3, rounds, --run, 2",
    "model --run 2 --verbose info, info, --run, 2",
    "-c pause config check, check, --config, pause",
    "--set a=1 pause --set b=2, pause, --set, '[a=1, b=2]'"
  })
  void optionMayComeBeforeTheCommand(String line, String command, String option, String value) {
    ParseResult parsed = Anabranch.commandLine().parseArgs(line.split(" "));
    while (parsed.hasSubcommand()) {
      parsed = parsed.subcommand();
    }

    assertThat(parsed.commandSpec().name()).isEqualTo(command);
    Object actual = parsed.matchedOption(option).getValue();
    assertThat(actual).hasToString(value);
  }
}
