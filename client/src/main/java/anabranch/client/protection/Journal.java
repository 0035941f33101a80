// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import anabranch.protocol.storage.Directories;
import anabranch.protocol.storage.HeldFiles;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Lines that are on the disk before anything follows from them, and are never taken back. */
final class Journal {

  /** A journal without this line has format 1. */
  private static final Pattern FORMAT = Pattern.compile("format ([2-9]|[1-9][0-9]+);");

  private final Path file;
  private boolean isNameSynced;

  /**
   * @param file null to keep nothing
   */
  Journal(Path file) {
    this.file = file;
  }

  /**
   * Parses the complete lines. Nothing was sent after a line that a crash cut short.
   *
   * @param entry throws an unchecked exception if a line is invalid
   * @throws UncheckedIOException if the file is unreadable, damaged or of a newer release
   */
  <T> List<T> read(Function<String, T> entry) {
    List<String> lines = lines();
    for (String line : lines) {
      Matcher marker = FORMAT.matcher(line);
      if (marker.matches()) {
        throw refusal(
            ("%s was written by a newer release (format %s, this release reads up to 1). It has not"
                    + " been changed. Use that release")
                .formatted(file, marker.group(1)));
      }
    }
    List<T> entries = new ArrayList<>();
    for (int index = 0; index < lines.size(); index++) {
      String line = lines.get(index);
      try {
        if (line.endsWith(";")) {
          entries.add(entry.apply(line.substring(0, line.length() - 1)));
        }
      } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
        throw refusal(
            ("line %d of %s is damaged. The file has not been changed, and nothing is sent without"
                    + " it. Repair the line: deleting it loses the record of what was released")
                .formatted(index + 1, file));
      }
    }
    return entries;
  }

  private List<String> lines() {
    try {
      return file == null || Files.notExists(file)
          ? List.of()
          : HeldFiles.retry(file, path -> Files.readAllLines(path, StandardCharsets.ISO_8859_1));
    } catch (IOException e) {
      throw new UncheckedIOException(
          file + " cannot be read, so nothing is sent. Check its permissions and the disk", e);
    }
  }

  private static UncheckedIOException refusal(String message) {
    return new UncheckedIOException(message, new IOException(message));
  }

  void append(String line) {
    try {
      if (file != null) {
        if (!isNameSynced) {
          // Before the first line, which a restarted process would trust without writing it again.
          HeldFiles.retry(
              file,
              path ->
                  Files.write(
                      path, new byte[0], StandardOpenOption.CREATE, StandardOpenOption.APPEND));
          Directories.syncParents(file);
          isNameSynced = true;
        }
        HeldFiles.retry(
            file,
            path ->
                Files.writeString(
                    path,
                    "\n" + line + ";",
                    StandardOpenOption.CREATE,
                    StandardOpenOption.APPEND,
                    StandardOpenOption.SYNC));
      }
    } catch (IOException e) {
      throw new UncheckedIOException(
          file + " cannot be written, so nothing is sent. Check its permissions and free space", e);
    }
  }
}
