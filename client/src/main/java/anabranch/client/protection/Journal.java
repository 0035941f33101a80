// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;

/** Lines that are on the disk before anything follows from them, and are never taken back. */
final class Journal {

  private final Path file;

  /**
   * @param file null to keep nothing
   */
  Journal(Path file) {
    this.file = file;
  }

  /** What was appended; not a line that a crash cut short, since nothing followed from it. */
  List<String> read() {
    try {
      if (file == null || !Files.exists(file)) {
        return List.of();
      }
      return Files.readAllLines(file, StandardCharsets.ISO_8859_1).stream()
          .filter(line -> line.endsWith(";"))
          .map(line -> line.substring(0, line.length() - 1))
          .toList();
    } catch (IOException e) {
      throw new UncheckedIOException(file + " cannot be read, and nothing is sent without it", e);
    }
  }

  void append(String line) {
    try {
      if (file != null) {
        Files.writeString(
            file,
            "\n" + line + ";",
            StandardOpenOption.CREATE,
            StandardOpenOption.APPEND,
            StandardOpenOption.SYNC);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(
          file + " cannot be written, and nothing is sent without it", e);
    }
  }
}
