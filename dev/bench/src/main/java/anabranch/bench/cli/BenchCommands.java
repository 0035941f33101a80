// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.cli;

import anabranch.cli.extension.CommandProvider;
import java.util.Map;
import picocli.CommandLine;

/** Contributes {@code anabranch bench}. */
public final class BenchCommands implements CommandProvider {

  @Override
  public Map<String, CommandLine> commands() {
    return Map.of("bench", new CommandLine(new BenchCommand()));
  }
}
