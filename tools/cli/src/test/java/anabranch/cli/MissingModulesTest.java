// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.cli.extension.CommandProvider;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;

/** The command line with only the operator commands, which is this module's class path. */
class MissingModulesTest {

  @ParameterizedTest
  @EnumSource
  void helpListsAnAbsentCommand(OptionalCommand command) {
    String name = command.fullName();
    int last = name.lastIndexOf(' ') + 1;

    CommandRun parent = run(name.substring(0, last) + "--help");
    CommandRun own = run(name + " --help");

    assertThat(parent.out()).containsPattern("(?m)^  " + name.substring(last) + " +[A-Z]");
    assertThat(own.exitCode()).isZero();
    assertThat(own.out()).contains("Usage: anabranch " + name, "PyTorch");
  }

  @ParameterizedTest
  @EnumSource
  void absentCommandFailsWithOneLineWhateverItsArguments(OptionalCommand command) {
    CommandRun run = run(command.fullName() + " kernels --model resnet --seed=1");

    assertThat(run.exitCode()).isEqualTo(1);
    assertThat(run.out()).isEmpty();
    assertThat(run.err())
        .startsWith("anabranch: the command '%s' needs PyTorch".formatted(command.fullName()))
        .contains("Run ./anabranch")
        .hasLineCount(1);
  }

  @ParameterizedTest
  @CsvSource({
    "model init, --from FILE",
    "model init --dataset hospital, --from FILE",
    "model init --from weights.safetensors --model mlp, --from FILE",
    "size --model resnet, --parameters"
  })
  void absentBuiltInModelNamesTheAlternative(String arguments, String alternative) {
    CommandRun run = run(arguments);

    assertThat(run.exitCode()).isEqualTo(1);
    assertThat(run.err()).contains("a built-in model needs PyTorch", alternative).hasLineCount(1);
  }

  @Test
  void sizeWorksWithoutBuiltInModels() {
    CommandRun run = run("size --parameters 4321 --json");

    assertThat(run.exitCode()).as(run.err()).isZero();
    assertThat(run.out()).contains("\"parameters\":4321");
  }

  @Test
  void twoModulesCannotProvideTheSameCommand() {
    CommandProvider provider = () -> Map.of("bench", new CommandLine(CommandSpec.create()));

    assertThatThrownBy(() -> new ContributedCommands(List.of(provider, provider)))
        .hasMessageContaining("provides the command 'bench', which another module provides too");
  }

  private static CommandRun run(String arguments) {
    return CommandRun.of(arguments.split(" "));
  }
}
