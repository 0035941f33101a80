// SPDX-License-Identifier: Apache-2.0
package anabranch.training.cli;

import anabranch.cli.extension.CommandProvider;
import java.util.Map;
import picocli.CommandLine;

/** Contributes {@code anabranch client}. */
public final class TrainingCommands implements CommandProvider {

  @Override
  public Map<String, CommandLine> commands() {
    return Map.of("client", new CommandLine(new ClientCommand()));
  }
}
