// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import picocli.CommandLine;
import picocli.CommandLine.Help;

/**
 * The top-level help, which groups the commands by who uses them. It is a text file, so that the
 * launchers can print it without a JVM. The Python package has a copy.
 */
final class CommandList {

  private static final Pattern ENTRY = Pattern.compile("(?m)^  ([a-z][a-z-]*) ");
  private static final String SECTION = "commandsByRole";

  private CommandList() {}

  /** Call this once all commands have been added, because they would inherit it. */
  static void showIn(CommandLine root) {
    root.getCommandSpec()
        .usageMessage()
        .sectionMap(Map.of(SECTION, help -> text() + unlisted(help)))
        .sectionKeys(List.of(SECTION));
  }

  static String text() {
    try (InputStream file = CommandList.class.getResourceAsStream("help.txt")) {
      return new String(file.readAllBytes(), StandardCharsets.UTF_8);
    } catch (IOException e) {
      throw new UncheckedIOException("the help cannot be read from the jar", e);
    }
  }

  static List<String> names() {
    return ENTRY.matcher(text()).results().map(entry -> entry.group(1)).toList();
  }

  /** The commands that a user's own jar has contributed. */
  private static String unlisted(Help help) {
    Map<String, Help> others = new TreeMap<>(help.subcommands());
    others.keySet().removeAll(names());
    others.remove("help");
    return others.isEmpty() ? "" : "%nOther commands:%n".formatted() + help.commandList(others);
  }
}
