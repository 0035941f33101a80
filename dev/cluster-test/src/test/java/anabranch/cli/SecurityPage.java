// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.StringReader;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.regex.Pattern;

/** What users are told to run and to write in {@code docs/security.md}. */
final class SecurityPage {

  static final Path FILE = Path.of("../..", "docs", "security.md");

  /** The client of the page, in whose place others do the same. */
  static final String CLIENT = "hospital-1";

  private static final Pattern BLOCK = Pattern.compile("(?ms)^```(\\w*)\\n(.*?)^```$");

  private SecurityPage() {}

  /** Its blocks of commands, in their order. */
  static List<String> commands() {
    return blocks("");
  }

  /** Its files of a kind, in their order. */
  static List<String> blocks(String language) {
    try {
      return BLOCK
          .matcher(Files.readString(FILE))
          .results()
          .filter(block -> block.group(1).equals(language))
          .map(block -> block.group(2))
          .toList();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** A text of the page with other places in it. */
  static String with(Map<String, String> places, String text) {
    String changed = text;
    for (Map.Entry<String, String> place : places.entrySet()) {
      changed = changed.replace(place.getKey(), place.getValue());
    }
    return changed;
  }

  static Map<String, String> properties(String text) {
    Properties read = new Properties();
    try {
      read.load(new StringReader(text));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    Map<String, String> properties = new HashMap<>();
    read.forEach((key, value) -> properties.put(key.toString(), value.toString()));
    return properties;
  }

  /** Runs commands in a directory and demands that each succeeds. */
  static void shell(Path directory, String commands) throws IOException, InterruptedException {
    Path said = directory.resolve("shell.log");
    int exitCode =
        new ProcessBuilder("bash", "-ec", commands)
            .directory(directory.toFile())
            .redirectErrorStream(true)
            .redirectOutput(said.toFile())
            .start()
            .waitFor();
    assertThat(exitCode).as(commands + Files.readString(said)).isZero();
  }
}
