// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import com.fasterxml.jackson.core.JacksonException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.MissingNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;

/**
 * The folder in which {@code serve} keeps topics and checkpoints. {@code serve.json} has the
 * version of its layout; a folder without that file has version 1.
 */
record ServeFolder(Path path) {

  static final int FORMAT = 1;

  Path broker() {
    return path.resolve("broker");
  }

  Path flink() {
    return path.resolve("flink");
  }

  private Path marker() {
    return path.resolve("serve.json");
  }

  /**
   * Call this before the broker opens the folder, because the broker writes to it.
   *
   * @throws IOException if a newer release wrote the folder or its version cannot be read
   */
  void requireReadable() throws IOException {
    if (!Files.exists(marker())) {
      return;
    }
    JsonNode format;
    try {
      format = new ObjectMapper().readTree(Files.readAllBytes(marker())).path("format");
    } catch (JacksonException e) {
      format = MissingNode.getInstance();
    }
    if (!format.isInt() || format.intValue() < 1) {
      throw new IOException(
          ("%s is damaged: it has no format number. The folder has not been changed. Restore the"
                  + " file from a backup, or delete it if no newer release has used the folder")
              .formatted(marker()));
    }
    if (format.intValue() > FORMAT) {
      throw new IOException(
          ("%s was written by a newer release (format %d, this release reads up to %d). It has not"
                  + " been changed. Use that release, or choose another folder with --state")
              .formatted(path, format.intValue(), FORMAT));
    }
  }

  /** Records the version, once a job has stored state in the folder. */
  void mark() throws IOException {
    if (!Files.exists(marker())) {
      replace(marker(), "{\"format\": %d}\n".formatted(FORMAT));
    }
  }

  /** Writes a file so that a crash leaves either all of it or none. */
  static void replace(Path file, String content) throws IOException {
    Path draft = file.resolveSibling(file.getFileName() + ".unfinished");
    Files.writeString(
        draft,
        content,
        StandardOpenOption.CREATE,
        StandardOpenOption.TRUNCATE_EXISTING,
        StandardOpenOption.SYNC);
    Files.move(draft, file, StandardCopyOption.ATOMIC_MOVE);
  }
}
