// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.Stack;
import picocli.CommandLine;
import picocli.CommandLine.IParameterPreprocessor;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;

/**
 * Moves options from before a command's name to behind it. Picocli's inherited options would not
 * do, because only some commands have these.
 */
final class LeadingOptions implements IParameterPreprocessor {

  private static final Set<String> WITH_VALUE =
      Set.of("-c", "--config", "--set", "--plugin", "--run", "--state");
  private static final Set<String> HELP = Set.of("-h", "--help");

  @Override
  @SuppressWarnings("checkstyle:IllegalType") // picocli passes a Stack
  public boolean preprocess(
      Stack<String> arguments, CommandSpec root, ArgSpec unused, Map<String, Object> info) {
    List<String> words = new ArrayList<>();
    List<String> moved = new ArrayList<>();
    CommandSpec command = root;
    while (!arguments.isEmpty() && !command.subcommands().isEmpty()) {
      String next = arguments.peek();
      CommandLine subcommand = command.subcommands().get(next);
      if (subcommand != null) {
        command = subcommand.getCommandSpec();
        words.add(arguments.pop());
      } else if (WITH_VALUE.contains(next) && arguments.size() > 1) {
        moved.add(arguments.pop());
        moved.add(arguments.pop());
      } else if (HELP.contains(next) || WITH_VALUE.contains(next.split("=", 2)[0])) {
        moved.add(arguments.pop());
      } else if (next.equals("--verbose")) {
        words.add(arguments.pop());
      } else {
        break;
      }
    }
    words.addAll(moved);
    for (int i = words.size() - 1; i >= 0; i--) {
      arguments.push(words.get(i));
    }
    return false;
  }
}
