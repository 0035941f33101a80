// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;

/**
 * The commands that other modules contribute. Help lists them even if their module is absent, and
 * running one then explains how to get it. The script {@code anabranch} must know them too, because
 * it builds the module before it starts the JVM.
 */
enum OptionalCommand {
  QUICKSTART(
      "quickstart",
      "tools/quickstart",
      "Run a complete federation on this machine: Kafka, Flink, the job and simulated"
          + " clients that train on real data."),
  CLIENT("client", "tools/training", "Run a client that trains on local data, until Ctrl-C."),
  MODEL_PROFILE(
      "model profile",
      "tools/quickstart",
      "Report the memory, operations and time needed to train a network and each of its stages."),
  MODEL_PLAN("model plan", "tools/quickstart", "Plan training for clients with limited memory."),
  BENCH("bench", "dev/bench", "Run performance benchmarks on this machine."),
  EXPERIMENT("experiment", "dev/experiments", "Compare algorithms by accuracy and cost.");

  private final String fullName;
  private final String module;
  private final String summary;

  OptionalCommand(String fullName, String module, String summary) {
    this.fullName = fullName;
    this.module = module;
    this.summary = summary;
  }

  String fullName() {
    return fullName;
  }

  /** Creates a command that accepts any arguments and reports that the real one is missing. */
  CommandLine placeholder() {
    String message = MissingModule.message("the command '%s'".formatted(fullName), module);
    Callable<Integer> fail =
        () -> {
          throw new IllegalStateException(message);
        };
    CommandSpec spec = CommandSpec.wrapWithoutInspection(fail);
    spec.usageMessage().description(summary).footer("%nNote: " + message);
    spec.parser().unmatchedArgumentsAllowed(true);
    return new CommandLine(spec);
  }
}
