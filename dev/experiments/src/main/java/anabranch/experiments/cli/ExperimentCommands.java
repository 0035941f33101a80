// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.cli;

import anabranch.cli.extension.CommandProvider;
import java.util.Map;
import picocli.CommandLine;

/** Contributes {@code anabranch experiment}. */
public final class ExperimentCommands implements CommandProvider {

  @Override
  public Map<String, CommandLine> commands() {
    CommandLine experiment = new CommandLine(ExperimentCommand.class);
    ExperimentCommand.complete(experiment);
    return Map.of("experiment", experiment);
  }
}
