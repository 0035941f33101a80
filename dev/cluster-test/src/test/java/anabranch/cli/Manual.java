// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The commands and configuration examples in the manual's pages. */
final class Manual {

  private static final Path ROOT = Path.of("../..");
  private static final Pattern BLOCK = Pattern.compile("(?ms)^ *```(\\w*)\\n(.*?)^ *```");
  private static final Pattern COMMAND =
      Pattern.compile("(?m)(?:^|[ /])anabranch ([a-z][^#|\\n]*)");
  private static final Pattern INLINE =
      Pattern.compile("`(?:\\./)?anabranch ([a-z][^`]* --[^`]*)`");
  private static final Pattern WORD = Pattern.compile("(?:[^\\s'\"]|'[^']*'|\"[^\"]*\")+");

  private Manual() {}

  /** All pages, relative to the repository's root. */
  static List<String> pages() throws IOException {
    List<String> pages =
        new ArrayList<>(List.of("README.md", "python/README.md", "deploy/README.md"));
    pages.add("dev/experiments/README.md");
    for (String folder : List.of("docs", "dev/experiments/results", "dev/bench/results")) {
      try (Stream<Path> files = Files.walk(ROOT.resolve(folder))) {
        files
            .map(file -> ROOT.relativize(file).toString())
            .filter(page -> page.endsWith(".md"))
            .sorted()
            .forEach(pages::add);
      }
    }
    return pages;
  }

  /** The contents of a page's code blocks in these languages; "" stands for none. */
  static List<String> blocks(String page, String... languages) {
    return BLOCK
        .matcher(text(page))
        .results()
        .filter(block -> List.of(languages).contains(block.group(1)))
        .map(block -> block.group(2).stripTrailing().stripIndent() + "\n")
        .toList();
  }

  /** The arguments of each {@code anabranch} command in a page's code blocks. */
  static List<String> commands(String page) {
    return blocks(page, "", "sh").stream()
        .flatMap(block -> COMMAND.matcher(block.replaceAll("\\\\\\n *", "")).results())
        .map(command -> command.group(1).strip())
        .toList();
  }

  /** The arguments of each command with options that a page's prose mentions. */
  static List<String> mentionedCommands(String page) {
    String prose = BLOCK.matcher(text(page)).replaceAll("");
    return INLINE.matcher(prose).results().map(command -> command.group(1)).toList();
  }

  /** Splits arguments as a shell does. */
  static String[] words(String arguments) {
    return WORD.matcher(arguments)
        .results()
        .map(MatchResult::group)
        .map(word -> word.replaceAll("['\"]", ""))
        .toArray(String[]::new);
  }

  static String text(String page) {
    try {
      return Files.readString(ROOT.resolve(page));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
