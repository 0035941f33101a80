// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.job.FlinkPaths;
import anabranch.udf.operator.UnreadableStateException;
import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import java.util.zip.CheckedInputStream;
import org.apache.flink.runtime.checkpoint.Checkpoints;

/**
 * Checks a checkpoint's files before anything is started. The job checks its own values when it
 * restores them; the checksums here also cover Flink's structures and the Kafka offsets.
 *
 * @param directory of a checkpoint or savepoint
 */
record CheckpointFiles(Path directory) {

  static final String METADATA = "_metadata";

  /** One line for each file: its CRC32C in hexadecimal, a space, and its name. */
  static final String CHECKSUMS = "anabranch.crc32c";

  private static final Pattern LINE = Pattern.compile("([0-9a-f]{8}) ([\\w.-]+)");

  /** Records the checksums. Call this only after the job that wrote the checkpoint has ended. */
  void writeChecksums() throws IOException {
    List<String> lines = new ArrayList<>();
    try (Stream<Path> files = Files.list(directory)) {
      for (Path file : files.filter(Files::isRegularFile).sorted().toList()) {
        if (!file.getFileName().toString().startsWith(CHECKSUMS)) {
          lines.add(checksum(file) + " " + file.getFileName());
        }
      }
    }
    ServeFolder.replace(directory.resolve(CHECKSUMS), String.join("\n", lines) + "\n");
  }

  /**
   * @throws UnreadableStateException if a file is missing or changed, or Flink cannot read the
   *     metadata
   */
  void verify() throws IOException {
    if (Files.notExists(directory.resolve(METADATA))) {
      throw UnreadableStateException.damaged(METADATA + " is missing", null);
    }
    byte[] metadata = Files.readAllBytes(directory.resolve(METADATA));
    // A process that was killed has left no checksums.
    if (!Files.notExists(directory.resolve(CHECKSUMS))) {
      for (String line :
          Files.readAllLines(directory.resolve(CHECKSUMS), StandardCharsets.ISO_8859_1)) {
        verify(line);
      }
    }
    try {
      Checkpoints.loadCheckpointMetadata(
          new DataInputStream(new ByteArrayInputStream(metadata)),
          CheckpointFiles.class.getClassLoader(),
          FlinkPaths.of(directory));
    } catch (IOException | RuntimeException | OutOfMemoryError e) {
      // Flink allocates whatever a damaged length asks for.
      String reason = e instanceof EOFException ? "it is truncated" : e.toString();
      String detail = "Flink cannot read %s: %s".formatted(METADATA, reason);
      throw reason.contains("Unrecognized checkpoint version")
          ? UnreadableStateException.newer(detail, e)
          : UnreadableStateException.damaged(detail, e);
    }
  }

  private void verify(String line) throws IOException {
    Matcher entry = LINE.matcher(line);
    if (!entry.matches()) {
      throw UnreadableStateException.damaged(CHECKSUMS + " has an invalid line", null);
    }
    Path file = directory.resolve(entry.group(2));
    if (!Files.isRegularFile(file)) {
      throw UnreadableStateException.damaged(entry.group(2) + " is missing", null);
    }
    if (!checksum(file).equals(entry.group(1))) {
      throw UnreadableStateException.damaged(
          "%s does not match its checksum in %s".formatted(entry.group(2), CHECKSUMS), null);
    }
  }

  private static String checksum(Path file) throws IOException {
    try (CheckedInputStream in = new CheckedInputStream(Files.newInputStream(file), new CRC32C())) {
      in.transferTo(OutputStream.nullOutputStream());
      return "%08x".formatted(in.getChecksum().getValue());
    }
  }
}
