// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;

/**
 * Lists a command of the Python package in the help. That package's {@code anabranch} runs these
 * commands itself, so only the launcher of a clone gets here.
 */
@Command
record PythonCommand(String name) implements Callable<Integer> {
  static void addAllTo(CommandLine root) {
    add(root, "demo", "Run a first study with a server and three sites on this machine.");
    add(root, "new", "Write a working app to start from.");
    add(root, "simulate", "Run an app on this machine, with simulated sites.");
    add(root, "run", "Submit, list, show, compare, stop, export and delete runs.");
    add(root, "predict", "Score new rows with an exported run.");
    add(root, "site", "Take part in a server's runs, and review and approve their code.");
    add(root, "sign", "Sign an app as a reviewer.");
  }

  private static void add(CommandLine root, String name, String description) {
    CommandLine command =
        new CommandLine(new PythonCommand(name)).setUnmatchedArgumentsAllowed(true);
    command
        .getCommandSpec()
        .usageMessage()
        .description(description, "It is part of the Python package. See docs/runs.md.");
    root.addSubcommand(name, command);
  }

  @Override
  public Integer call() {
    throw new IllegalStateException(
        "'%s' is part of the Python package: run 'pip install ./python', and use the command that it installs"
            .formatted(name));
  }
}
