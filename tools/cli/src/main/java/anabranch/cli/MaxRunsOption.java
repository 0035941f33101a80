// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** How many runs may have a job at a time. */
final class MaxRunsOption {
  private static final int LIMIT = 16;

  @Spec(Spec.Target.MIXEE)
  private CommandSpec spec;

  @Option(
      names = "--max-runs",
      paramLabel = "N",
      defaultValue = "2",
      description =
          "Number of submitted runs that train at the same time (default: ${DEFAULT-VALUE}).")
  private int count;

  int value() {
    if (count < 1 || count > LIMIT) {
      throw new ParameterException(
          spec.commandLine(), "--max-runs must be from 1 to %d, not %d".formatted(LIMIT, count));
    }
    return count;
  }
}
