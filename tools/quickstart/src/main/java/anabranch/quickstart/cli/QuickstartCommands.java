// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart.cli;

import anabranch.cli.extension.CommandProvider;
import java.util.Map;
import picocli.CommandLine;

/** Contributes the quickstart and the commands that plan training memory. */
public final class QuickstartCommands implements CommandProvider {

  @Override
  public Map<String, CommandLine> commands() {
    return Map.of(
        "quickstart",
        new CommandLine(new QuickstartCommand()),
        "model profile",
        new CommandLine(new ModelProfileCommand()),
        "model plan",
        new CommandLine(new ModelPlanCommand()));
  }
}
