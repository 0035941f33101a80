// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.topic.KafkaConnection;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.local.RemoteControl;
import anabranch.local.versions.StoredVersions;
import anabranch.protocol.message.RunCommand;
import anabranch.protocol.privacy.ModelKey;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** The commands by which an operator steers a run. */
abstract class ControlCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  abstract String tell(RemoteControl job) throws IOException;

  @Override
  public Integer call() throws ConfigException, IOException {
    spec.commandLine().getOut().println(tell(jobOf(options)));
    return 0;
  }

  /** The commands for a submitted run go into its server's audit record. */
  static RemoteControl jobOf(FederationOptions options) throws ConfigException {
    FederationConfig config = options.load();
    KafkaConnection connection = FederationOptions.reach(config);
    return options
        .run()
        .found()
        .map(run -> new RemoteControl(connection, config.topics(), run.audit()))
        .orElseGet(() -> new RemoteControl(connection, config.topics()));
  }

  int atLeast(int least, int rounds) {
    if (rounds < least) {
      throw new ParameterException(
          spec.commandLine(), "ROUNDS must be at least %d, not %d".formatted(least, rounds));
    }
    return rounds;
  }

  @Command(name = "pause", description = "Pause the run after the open round.")
  static final class Pause extends ControlCommand {
    @Override
    String tell(RemoteControl job) {
      return job.send(RunCommand.Action.PAUSE, 0);
    }
  }

  @Command(
      name = "resume",
      description = "Resume after pause, finish, stop.patience or failed rounds.")
  static final class Resume extends ControlCommand {
    @Override
    String tell(RemoteControl job) {
      return job.send(RunCommand.Action.RESUME, 0);
    }
  }

  @Command(
      name = "finish",
      description = "End the run after the open round. Its sites stop training.")
  static final class Finish extends ControlCommand {
    @Override
    String tell(RemoteControl job) {
      return job.send(RunCommand.Action.FINISH, 0);
    }
  }

  @Command(
      name = "stop-after",
      description = "End the run after a number of further completed rounds.")
  static final class StopAfter extends ControlCommand {
    @Parameters(paramLabel = "ROUNDS", description = "Number of rounds, including the open one.")
    private int rounds;

    @Override
    String tell(RemoteControl job) {
      return job.send(RunCommand.Action.STOP_AFTER, atLeast(1, rounds));
    }
  }

  @Command(
      name = "limit",
      description = "Set round.limit of the running job. A run that had reached its limit resumes.")
  static final class Limit extends ControlCommand {
    @Parameters(paramLabel = "ROUNDS", description = "New limit, or 0 for none.")
    private int rounds;

    @Override
    String tell(RemoteControl job) {
      return job.send(RunCommand.Action.LIMIT, atLeast(0, rounds));
    }
  }

  @Command(
      name = "rollback",
      description = "Pause, and republish an earlier version's weights as the next version.")
  static final class Rollback extends ControlCommand {
    @Parameters(
        paramLabel = "VERSION",
        description = "The number of a kept version, best, or a safetensors or .npz file.")
    private String version;

    @Option(
        names = "--model-key",
        paramLabel = "FILE",
        description = "Model key of an encrypted federation, for a rollback to a file.")
    private Path modelKey;

    @Override
    String tell(RemoteControl job) throws IOException {
      if (StoredVersions.isName(version)) {
        return job.rollBack(version);
      }
      if (!Files.exists(Path.of(version))) {
        throw new IllegalStateException(
            "'%s' is not a version number, best, or an existing file".formatted(version));
      }
      return job.rollBack(Path.of(version), ModelKey.read(modelKey));
    }
  }
}
