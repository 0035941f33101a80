// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.cli.extension.CommandProvider;
import java.util.List;
import java.util.ServiceLoader;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.HelpCommand;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

/** All commands, and what happens when one fails. */
@Command(
    name = "anabranch",
    description = "Federated learning on Apache Flink and Kafka.",
    mixinStandardHelpOptions = true,
    scope = ScopeType.INHERIT,
    versionProvider = ImplementationVersion.class,
    synopsisSubcommandLabel = "COMMAND",
    usageHelpAutoWidth = true)
public final class Anabranch {

  /** The operator commands. Other modules add theirs through {@link CommandProvider}. */
  private static final List<Class<?>> COMMANDS =
      List.of(
          ServeCommand.class,
          RunManagerCommand.class,
          ConfigCommand.class,
          TopicsCommand.class,
          ModelCommand.class,
          MigrateCommand.class,
          DoctorCommand.class,
          JarCommand.class,
          ClientsCommand.class,
          InviteCommand.class,
          KeysCommand.class,
          OpenerCommand.class,
          RoundsCommand.class,
          PageCommand.class,
          ControlCommand.Pause.class,
          ControlCommand.Resume.class,
          ControlCommand.Finish.class,
          ControlCommand.StopAfter.class,
          ControlCommand.Limit.class,
          ControlCommand.Rollback.class,
          MarkRestoredCommand.class,
          EvaluateCommand.class,
          SizeCommand.class);

  @Option(
      names = "--verbose",
      scope = ScopeType.INHERIT,
      description = "Print a stack trace on failure.")
  private boolean verbose;

  private Anabranch() {}

  /** Runs a command and ends the JVM with its exit code. */
  public static void main(String[] arguments) {
    CommandName name = CommandName.ofThisProcess();
    CommandLine commands = commandLine();
    commands.setOut(name.substituteIn(commands.getOut()));
    commands.setErr(name.substituteIn(commands.getErr()));
    int exitCode = commands.execute(arguments);
    commands.getOut().flush();
    commands.getErr().flush();
    System.exit(exitCode);
  }

  /** The commands, ready to be executed. */
  static CommandLine commandLine() {
    CommandLine commands = new CommandLine(new Anabranch());
    ContributedCommands contributed =
        new ContributedCommands(ServiceLoader.load(CommandProvider.class));
    contributed.addTo(commands, OptionalCommand.QUICKSTART);
    COMMANDS.forEach(commands::addSubcommand);
    PythonCommand.addAllTo(commands);
    contributed.addRemainingTo(commands);
    commands.addSubcommand(HelpCommand.class);
    RunOption.addTo(commands);
    CommandList.showIn(commands);
    return configured(commands);
  }

  /** Only one command, because building all of them takes longer than running some. */
  static CommandLine commandLine(Class<?> command) {
    return configured(new CommandLine(new Anabranch()).addSubcommand(command));
  }

  private static CommandLine configured(CommandLine commands) {
    Anabranch root = commands.getCommand();
    commands.getCommandSpec().preprocessor(new LeadingOptions());
    return commands
        .setExecutionStrategy(parsed -> {
          RunOption.completeSuggestions(parsed);
          return new CommandLine.RunLast().execute(parsed);
        })
        .setCaseInsensitiveEnumValuesAllowed(true)
        .setParameterExceptionHandler(new WrongUsage())
        .setExecutionExceptionHandler((failure, command, parsed) -> {
          Failure.print(failure, root.verbose, command.getErr());
          return CommandLine.ExitCode.SOFTWARE;
        });
  }
}
