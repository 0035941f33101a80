// SPDX-License-Identifier: Apache-2.0
package anabranch.job.doctor;

import anabranch.job.doctor.NodeReport.FolderReport;
import anabranch.job.login.LoginClasses;
import anabranch.udf.similarity.Nd4jCheck;
import java.io.File;
import java.io.IOException;
import java.io.Serializable;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.flink.core.fs.FSDataInputStream;
import org.apache.flink.core.fs.FSDataOutputStream;
import org.apache.flink.core.fs.FileSystem;
import org.apache.flink.core.fs.FileSystem.WriteMode;
import org.apache.flink.core.fs.Path;
import org.apache.flink.runtime.util.EnvironmentInformation;
import org.apache.kafka.common.KafkaException;

/** Looks around on one machine of a Flink cluster, as the job's own code would. */
final class NodeProbe implements Serializable {

  private static final long serialVersionUID = 1L;

  private static final Duration MARKER_PATIENCE = Duration.ofSeconds(5);
  private static final long POLL_MILLIS = 100;
  private static final byte[] CONTENT = "anabranch doctor".getBytes(StandardCharsets.UTF_8);

  /** URI of the checkpoint folder; null without one. */
  private final String checkpoints;

  /** URI of the savepoint folder; null without one. */
  private final String savepoints;

  /** How the names of this look around's files begin. */
  private final String prefix;

  private final HashMap<String, String> kafka;

  /**
   * @param id that no other look around has
   * @param checkpoints URI of the checkpoint folder, or null
   * @param savepoints URI of the savepoint folder, or null
   * @param kafka properties of Kafka clients, with the bootstrap servers
   */
  NodeProbe(String id, String checkpoints, String savepoints, Map<String, String> kafka) {
    this.savepoints = savepoints;
    this.checkpoints = checkpoints;
    this.prefix = "anabranch-doctor-" + id;
    this.kafka = new HashMap<>(kafka);
  }

  /**
   * Looks around.
   *
   * @param subtask as in {@link NodeReport}
   * @param awaitMarker whether the JobManager's marker should be in the checkpoint folder
   */
  NodeReport run(int subtask, boolean awaitMarker) {
    long began = System.currentTimeMillis();
    FolderReport found =
        checkpoints == null ? null : lookAtFolder(checkpoints, subtask, awaitMarker);
    FolderReport saved =
        savepoints == null || subtask != NodeReport.JOB_MANAGER
            ? null
            : lookAtFolder(savepoints, subtask, /* awaitMarker= */ false);
    String loginProblem = LoginClasses.problem(kafka).orElse(null);
    String kafkaProblem = null;
    List<BrokerContact> unreachable = List.of();
    try {
      unreachable = AdvertisedBrokers.call(kafka).unreachable();
    } catch (KafkaException e) {
      kafkaProblem = root(e).getMessage();
    } catch (LinkageError e) {
      // The report must still arrive, because it says which classes are at fault.
      kafkaProblem = e.toString();
    }
    return new NodeReport(
        subtask,
        hostName(),
        System.getProperty("java.version"),
        EnvironmentInformation.getVersion(),
        began,
        System.currentTimeMillis(),
        found,
        nd4jProblem(),
        kafkaProblem,
        unreachable,
        saved,
        loginProblem,
        ClassOrigin.ofLibraries());
  }

  private FolderReport lookAtFolder(String root, int subtask, boolean awaitMarker) {
    try {
      Path folder = new Path(root, prefix + "-of-" + subtask);
      Path file = new Path(folder, "file");
      FileSystem files = file.getFileSystem();
      write(files, file);
      byte[] read = new byte[CONTENT.length];
      try (FSDataInputStream in = files.open(file)) {
        in.readNBytes(read, 0, read.length);
      }
      String problem =
          Arrays.equals(read, CONTENT) ? null : "the data read back differs from what was written";
      boolean shared = !awaitMarker || seesMarker(files);
      // Flink asks the same to find the files of a checkpoint or savepoint that it restores by
      // path.
      boolean takenForFile = !files.getFileStatus(folder).isDir();
      if (!files.delete(file, /* recursive= */ false)) {
        problem = "%s cannot be deleted".formatted(file);
      }
      // On an object store, the folder may have vanished with its only file.
      files.delete(folder, /* recursive= */ true);
      return new FolderReport(problem, freeBytes(files, root), shared, takenForFile);
    } catch (IOException | RuntimeException e) {
      Throwable cause = root(e);
      // Of a file system's failures the message is often the path alone.
      return new FolderReport(
          "%s: %s".formatted(cause.getClass().getSimpleName(), cause.getMessage()), -1, true);
    }
  }

  private boolean seesMarker(FileSystem files) throws IOException {
    long deadline = System.nanoTime() + MARKER_PATIENCE.toNanos();
    while (!files.exists(marker())) {
      if (System.nanoTime() > deadline) {
        return false;
      }
      try {
        Thread.sleep(POLL_MILLIS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return false;
      }
    }
    return true;
  }

  /** Puts a file into the folder, for every TaskManager to see. */
  void leaveMarker() throws IOException {
    write(marker().getFileSystem(), marker());
  }

  /** Takes it away again. */
  void removeMarker() throws IOException {
    marker().getFileSystem().delete(marker(), /* recursive= */ false);
  }

  private Path marker() {
    return new Path(checkpoints, prefix + "-marker");
  }

  private static void write(FileSystem files, Path file) throws IOException {
    files.mkdirs(file.getParent());
    try (FSDataOutputStream out = files.create(file, WriteMode.OVERWRITE)) {
      out.write(CONTENT);
    }
  }

  private static long freeBytes(FileSystem files, String folder) {
    return files.isDistributedFS() ? -1 : new File(new Path(folder).getPath()).getUsableSpace();
  }

  private static String nd4jProblem() {
    try {
      Nd4jCheck.require("this federation");
      return null;
    } catch (IllegalStateException e) {
      return e.getMessage();
    }
  }

  private static String hostName() {
    try {
      return InetAddress.getLocalHost().getHostName();
    } catch (UnknownHostException e) {
      return "unknown host";
    }
  }

  private static Throwable root(Throwable failure) {
    Throwable root = failure;
    while (root.getCause() != null) {
      root = root.getCause();
    }
    return root;
  }
}
