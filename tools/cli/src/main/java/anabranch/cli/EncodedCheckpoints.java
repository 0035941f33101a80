// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.kafka.broker.LocalBroker;
import anabranch.protocol.storage.Directories;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.flink.util.FileUtils;

/**
 * The checkpoints that releases up to 15584ca9 wrote outside the folder of {@code serve}. They
 * percent-encoded its path, so those of {@code FL study} are in {@code FL%20study}.
 */
record EncodedCheckpoints(ServeFolder folder) {

  private Path flink() {
    return Path.of(folder.flink().toUri().getRawPath());
  }

  /**
   * Moves them into the folder. The latest checkpoint of both places becomes the one to resume
   * from, and the other jobs' are kept aside.
   */
  void adopt(PrintWriter out) throws IOException {
    Path source = flink().resolve("checkpoints");
    if (!areOurs(source)) {
      return;
    }
    LocalBroker.requireUnused(folder.broker());
    folder.restrict(out);
    Path target = Files.createDirectories(folder.flink().resolve("checkpoints"));
    for (Path job : ServeCheckpoints.list(source)) {
      copy(job, target.resolve(job.getFileName()));
    }
    keepOnlyLatest(target);
    Directories.syncTree(folder.flink());
    Directories.syncParents(folder.flink());
    // One step, so that a crash leaves no partly deleted checkpoint to be adopted again.
    Path adopted = source.resolveSibling("checkpoints.adopted");
    FileUtils.deleteDirectory(adopted.toFile());
    FileUtils.deleteDirectory(Files.move(source, adopted).toFile());
    deleteEmptyParents();
    out.printf(
        "notice   moved the checkpoints from %s, where an earlier release wrote them and other users"
            + " may have read them, to %s%n",
        source, target);
  }

  /** A folder with a broker is another server's, and another user's files are not trusted. */
  private boolean areOurs(Path source) throws IOException {
    return Files.isDirectory(source)
        && Files.isDirectory(folder.broker())
        && !Files.exists(flink().resolveSibling(folder.broker().getFileName()))
        && Files.getOwner(source).equals(Files.getOwner(folder.broker()));
  }

  /** The two places can be on different disks. */
  private void copy(Path job, Path target) throws IOException {
    if (Files.exists(target)) {
      return;
    }
    Path draft = folder.flink().resolve("checkpoints.unfinished");
    FileUtils.deleteDirectory(draft.toFile());
    try (Stream<Path> paths = Files.walk(job)) {
      for (Path path : (Iterable<Path>) paths::iterator) {
        Files.copy(
            path,
            draft.resolve(job.relativize(path).toString()),
            StandardCopyOption.COPY_ATTRIBUTES);
      }
    }
    Directories.syncTree(draft);
    Files.move(draft, target, StandardCopyOption.ATOMIC_MOVE);
  }

  /** Those releases started each job without state, so only the time orders their checkpoints. */
  private void keepOnlyLatest(Path checkpoints) throws IOException {
    List<Path> jobs = new ArrayList<>(ServeCheckpoints.list(checkpoints));
    Map<Path, Long> written = new HashMap<>();
    for (Path job : jobs) {
      written.put(
          job,
          ServeCheckpoints.newestOf(List.of(job))
              .map(newest -> newest.resolve(CheckpointFiles.METADATA).toFile().lastModified())
              .orElse(0L));
    }
    jobs.stream().max(Comparator.comparing(written::get)).ifPresent(jobs::remove);
    ServeCheckpoints.moveAside(folder.flink(), jobs, "earlier");
  }

  /** Only folders that exist because of the encoding. */
  private void deleteEmptyParents() {
    Path path = flink();
    while (!folder.flink().startsWith(path) && path.toFile().delete()) {
      path = path.getParent();
    }
  }
}
