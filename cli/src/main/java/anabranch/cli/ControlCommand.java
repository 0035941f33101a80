// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.local.RemoteControl;
import anabranch.protocol.message.RunCommand;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** The commands by which an operator steers a run. */
abstract class ControlCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  abstract String tell(RemoteControl job);

  @Override
  public Integer call() throws ConfigException {
    FederationConfig config = options.load();
    spec.commandLine()
        .getOut()
        .println(tell(new RemoteControl(FederationOptions.reach(config), config.topics())));
    return 0;
  }

  int atLeast(int least, int rounds) {
    if (rounds < least) {
      throw new ParameterException(
          spec.commandLine(), "ROUNDS is at least %d, not %d".formatted(least, rounds));
    }
    return rounds;
  }

  @Command(name = "pause", description = "Lets no round begin after the one that is open.")
  static final class Pause extends ControlCommand {
    @Override
    String tell(RemoteControl job) {
      return job.send(RunCommand.Action.PAUSE, 0);
    }
  }

  @Command(
      name = "resume",
      description = "Goes on after pause, finish, stop.patience, or rounds that have failed.")
  static final class Resume extends ControlCommand {
    @Override
    String tell(RemoteControl job) {
      return job.send(RunCommand.Action.RESUME, 0);
    }
  }

  @Command(
      name = "finish",
      description = "Ends the run after the round that is open; clients end with it.")
  static final class Finish extends ControlCommand {
    @Override
    String tell(RemoteControl job) {
      return job.send(RunCommand.Action.FINISH, 0);
    }
  }

  @Command(name = "stop-after", description = "Ends the run after so many more completed rounds.")
  static final class StopAfter extends ControlCommand {
    @Parameters(paramLabel = "ROUNDS", description = "the open one is the first")
    private int rounds;

    @Override
    String tell(RemoteControl job) {
      return job.send(RunCommand.Action.STOP_AFTER, atLeast(1, rounds));
    }
  }

  @Command(
      name = "limit",
      description = "Sets round.limit of the running job; a run that was at its limit goes on.")
  static final class Limit extends ControlCommand {
    @Parameters(paramLabel = "ROUNDS", description = "0 for no limit")
    private int rounds;

    @Override
    String tell(RemoteControl job) {
      return job.send(RunCommand.Action.LIMIT, atLeast(0, rounds));
    }
  }

  @Command(
      name = "rollback",
      description = "Pauses, and publishes the values of an earlier version as the next.")
  static final class Rollback extends ControlCommand {
    @Parameters(paramLabel = "VERSION", description = "one of the last few, or best")
    private String version;

    @Override
    String tell(RemoteControl job) {
      return job.rollBack(version);
    }
  }
}
