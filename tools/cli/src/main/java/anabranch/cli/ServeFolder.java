// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.job.config.ConfigException;
import anabranch.job.config.ConfigWarnings;
import anabranch.job.config.ConvergenceCheck;
import anabranch.job.config.FederationConfig;
import anabranch.job.config.HostDefault;
import anabranch.protocol.storage.AtomicFiles;
import com.fasterxml.jackson.core.JacksonException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.MissingNode;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The folder in which {@code serve} keeps topics and checkpoints. {@code serve.json} has the
 * version of its layout and the edition of its {@link ServeDefaults}; a folder without that file
 * has version 1 and edition 0.
 */
record ServeFolder(Path path) {

  static final int FORMAT = 1;

  private static final Pattern OWN =
      Pattern.compile(
          "broker|flink|run-store|(serve\\.json|security\\.json|operator\\.invite)(\\.unfinished)?");

  Path broker() {
    return path.resolve("broker");
  }

  Path flink() {
    return path.resolve("flink");
  }

  /** The CA and the operator's password; see {@link ServeSecrets}. */
  Path secrets() {
    return path.resolve("security.json");
  }

  Path operatorInvitation() {
    return path.resolve("operator.invite");
  }

  private Path marker() {
    return path.resolve("serve.json");
  }

  /**
   * Call this before the broker opens the folder, because the broker writes to it.
   *
   * @throws IOException if a newer release wrote the folder, its version cannot be read, or it
   *     contains another such folder
   */
  void requireReadable() throws IOException {
    requireNoCopyInside();
    if (Files.notExists(marker())) {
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

  /** {@code cp -a A B} writes to {@code B/A} if B exists, and B's older state would be served. */
  private void requireNoCopyInside() throws IOException {
    if (Files.notExists(path)) {
      return;
    }
    Optional<Path> copy;
    try (Stream<Path> entries = Files.list(path)) {
      copy = entries.filter(each -> Files.exists(new ServeFolder(each).marker())).findFirst();
    }
    if (copy.isPresent()) {
      throw new IOException(
          ("%s contains another state folder, %s, as after copying to a folder that already"
                  + " exists. Nothing has been changed. Move the inner one out, and put the one"
                  + " that you mean in place of %1$s")
              .formatted(path, copy.get().getFileName()));
    }
  }

  /** Whether no broker or job has ever stored anything here. */
  private boolean isNew() {
    return Files.notExists(marker()) && Files.notExists(broker()) && Files.notExists(flink());
  }

  /**
   * The defaults that the folder's federation was created with, or will be.
   *
   * @throws IOException if this release does not know them
   */
  List<HostDefault> defaults() throws IOException {
    if (Files.notExists(marker())) {
      return ServeDefaults.of(isNew() ? ServeDefaults.NEWEST : 0);
    }
    JsonNode edition = new ObjectMapper().readTree(Files.readAllBytes(marker())).path("defaults");
    if (edition.isMissingNode()) {
      return ServeDefaults.of(0);
    }
    if (!edition.isInt() || edition.intValue() < 0 || edition.intValue() > ServeDefaults.NEWEST) {
      throw new IOException(
          ("%s is damaged or was written by a newer release (defaults %s, this release knows up to"
                  + " %d). The folder has not been changed. Use that release, or restore the file")
              .formatted(marker(), edition, ServeDefaults.NEWEST));
    }
    return ServeDefaults.of(edition.intValue());
  }

  /** Refuses settings that cannot work for a new federation. A stored one only gets warnings. */
  void checkConvergence(FederationConfig config, String source, PrintWriter out)
      throws ConfigException {
    if (isNew()) {
      ConvergenceCheck.requireTrainable(config, source);
    }
    ConfigWarnings.ofStopMetric(config).ifPresent(warning -> out.printf("warning  %s%n", warning));
    ConfigWarnings.atStartup(config).forEach(warning -> out.printf("warning  %s%n", warning));
  }

  /** Records a new folder's defaults. Call this before anything else is stored in it. */
  void createIfNew() throws IOException {
    if (isNew()) {
      Files.createDirectories(path);
      replace(
          marker(), "{\"format\": %d, \"defaults\": %d}\n".formatted(FORMAT, ServeDefaults.NEWEST));
    }
  }

  /**
   * Makes the state accessible to its owner only. A folder that holds other files too, such as a
   * home directory, keeps its mode, and the subfolders protect the state.
   *
   * @param out is told if existing state was accessible to others
   */
  void restrict(PrintWriter out) throws IOException {
    if (!path.getFileSystem().supportedFileAttributeViews().contains("posix")) {
      return;
    }
    boolean used = Files.exists(broker());
    boolean ours;
    try (Stream<Path> entries = Files.list(path)) {
      ours = entries.allMatch(entry -> OWN.matcher(entry.getFileName().toString()).matches());
    }
    Set<PosixFilePermission> ownerOnly = PosixFilePermissions.fromString("rwx------");
    for (Path folder : ours ? List.of(path) : List.of(broker(), flink())) {
      if (Files.getPosixFilePermissions(Files.createDirectories(folder)).equals(ownerOnly)) {
        continue;
      }
      try {
        Files.setPosixFilePermissions(folder, ownerOnly);
        if (used) {
          out.printf("notice   %s is now accessible to its owner only%n", folder);
        }
      } catch (FileSystemException e) {
        out.printf(
            "warning  other users may be able to read %s (%s): have its owner run chmod 700 on it%n",
            folder, e.getReason());
      }
    }
  }

  /** Records the version, once a job has stored state in the folder. */
  void mark() throws IOException {
    if (Files.notExists(marker())) {
      replace(marker(), "{\"format\": %d}\n".formatted(FORMAT));
    }
  }

  /** Writes a file so that a crash leaves either all of it or none. */
  static void replace(Path file, String content) throws IOException {
    AtomicFiles.replace(file, content);
  }
}
