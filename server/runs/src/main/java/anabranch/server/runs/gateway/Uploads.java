// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.gateway;

import anabranch.protocol.model.Digest;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Researcher;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.DigestInputStream;
import java.security.MessageDigest;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Stream;
import org.apache.flink.configuration.MemorySize;

/**
 * The files in which researchers' submissions arrive. A run is created only from a complete one, so
 * a command that is killed leaves no run.
 */
final class Uploads {
  private static final Duration ABANDONED = Duration.ofHours(1);
  private static final Duration SWEEP = Duration.ofMinutes(1);

  /** Of one invitation. A further one replaces the one that has been idle the longest. */
  private static final int MAX_AT_A_TIME = 4;

  private final Path folder;
  private Instant sweptAt = Instant.EPOCH;

  Uploads(Path folder) {
    this.folder = folder;
  }

  /**
   * Adds a piece if it is the next one, so that a repeated request does no harm.
   *
   * @param id hexadecimal digits
   * @return the bytes that the server has
   */
  long append(Researcher sender, String id, long offset, byte[] piece) throws IOException {
    Problems.require(
        offset + piece.length <= sender.maxBytes(),
        "the submission exceeds your limit of %s: use a smaller model or base=\"external\", or ask the operator for a larger --max-submission",
        new MemorySize(sender.maxBytes()));
    Path file = fileOf(sender, id);
    if (Files.notExists(file) && offset == 0) {
      Files.createDirectories(folder);
      List<Path> others = idleFirst(sender.key());
      for (Path other : others.subList(0, Math.max(0, others.size() + 1 - MAX_AT_A_TIME))) {
        Files.deleteIfExists(other);
      }
      Files.createFile(file);
    }
    requireKnown(file);
    if (Files.size(file) == offset) {
      Files.write(file, piece, StandardOpenOption.APPEND);
    }
    return Files.size(file);
  }

  /** Returns the file of an upload that has this SHA-256. Its pieces were never synced. */
  Path complete(Researcher sender, String id, String sha256) throws IOException {
    Path file = fileOf(sender, id);
    requireKnown(file);
    MessageDigest digest = Digest.sha256();
    try (InputStream in = new DigestInputStream(Files.newInputStream(file), digest)) {
      in.transferTo(OutputStream.nullOutputStream());
    }
    if (!HexFormat.of().formatHex(digest.digest()).equals(sha256)) {
      Files.delete(file);
      throw new IllegalArgumentException("the submission has arrived damaged: submit it again");
    }
    return file;
  }

  private static void requireKnown(Path file) {
    Problems.require(
        Files.exists(file),
        "the server has dropped this upload, because it was idle for an hour or you have started %d others: submit the run again",
        MAX_AT_A_TIME);
  }

  /** Deletes abandoned uploads, at most once a minute. */
  void expire(Instant now) throws IOException {
    if (sweptAt.plus(SWEEP).isBefore(now) && Files.isDirectory(folder)) {
      sweptAt = now;
      for (Path file : idleFirst("")) {
        if (file.toFile().lastModified() < now.minus(ABANDONED).toEpochMilli()) {
          Files.deleteIfExists(file);
        }
      }
    }
  }

  private List<Path> idleFirst(String prefix) throws IOException {
    try (Stream<Path> files = Files.list(folder)) {
      return files
          .filter(file -> file.getFileName().toString().startsWith(prefix))
          .sorted(Comparator.comparingLong(file -> file.toFile().lastModified()))
          .toList();
    }
  }

  private Path fileOf(Researcher sender, String id) {
    return folder.resolve(sender.key() + "-" + id);
  }
}
