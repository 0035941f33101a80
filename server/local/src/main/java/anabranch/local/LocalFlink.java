// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.job.Aggregators;
import anabranch.job.FlinkPaths;
import anabranch.kafka.broker.BrokerStartException;
import anabranch.kafka.broker.FreePort;
import java.io.File;
import java.io.IOException;
import java.net.BindException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.apache.flink.configuration.CheckpointingOptions;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.CoreOptions;
import org.apache.flink.configuration.HeartbeatManagerOptions;
import org.apache.flink.configuration.JobManagerOptions;
import org.apache.flink.configuration.MemorySize;
import org.apache.flink.configuration.MetricOptions;
import org.apache.flink.configuration.RestOptions;
import org.apache.flink.configuration.SchedulerExecutionMode;
import org.apache.flink.configuration.TaskManagerOptions;
import org.apache.flink.configuration.WebOptions;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.util.ExceptionUtils;
import org.apache.flink.util.FileUtils;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A Flink cluster in this JVM, with its web UI. */
public final class LocalFlink implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(LocalFlink.class);
  private static final int STOP_SECONDS = 20;
  private static final int NETWORK_MEBIBYTES = 64;

  /** For RocksDB alone; without it none of this is taken. */
  private static final int MANAGED_MEBIBYTES = 64;

  private static LocalFlink shared;

  private final MiniCluster cluster;
  private final Path directory;
  private final boolean temporary;
  private final Runnable stopLogging;

  /** TaskManagers that were taken away. */
  private int gone;

  private LocalFlink(MiniCluster cluster, Path directory, boolean temporary) {
    this.cluster = cluster;
    this.directory = directory;
    this.temporary = temporary;
    this.stopLogging = WebUiLog.start(logFile(directory));
  }

  /**
   * Starts a cluster and returns when it takes jobs.
   *
   * @throws BindException if the port of the web UI is in use
   */
  public static LocalFlink start(LocalFlinkSettings settings) throws Exception {
    try {
      // A cluster that fails to start leaves threads behind, and a waiting run tries often.
      FreePort.require(settings.webPort());
    } catch (BrokerStartException e) {
      throw portInUse(settings, e);
    }
    boolean temporary = settings.directory() == null;
    Path directory =
        temporary
            ? Files.createTempDirectory("anabranch-flink")
            : Files.createDirectories(settings.directory());
    MiniCluster cluster =
        new BoundedMiniCluster(
            new MiniClusterConfiguration.Builder()
                .setConfiguration(configuration(settings, directory))
                .setNumTaskManagers(settings.taskManagers())
                .setNumSlotsPerTaskManager(settings.slots())
                .build());
    LocalFlink flink = new LocalFlink(cluster, directory, temporary);
    try {
      startWithoutInterrupt(cluster);
      return flink;
    } catch (Exception e) {
      flink.close();
      boolean isTaken = ExceptionUtils.findThrowable(e, BindException.class).isPresent();
      throw isTaken && settings.webPort() != 0 ? portInUse(settings, e) : e;
    }
  }

  private static BindException portInUse(LocalFlinkSettings settings, Exception cause) {
    BindException failure =
        new BindException(
            "Flink's web UI cannot listen on port %d of localhost: stop the process that listens there, or choose another --web-port"
                .formatted(settings.webPort()));
    failure.initCause(cause);
    return failure;
  }

  /** An interrupt in the middle of it would have Flink print stack traces: it comes behind. */
  private static void startWithoutInterrupt(MiniCluster cluster) throws Exception {
    Runnable start =
        () -> {
          try {
            cluster.start();
          } catch (Exception e) {
            throw new CompletionException(e);
          }
        };
    try {
      // Joining leaves an interrupt to the next that waits.
      CompletableFuture.runAsync(start, task -> new Thread(task, "start-flink").start()).join();
    } catch (CompletionException e) {
      throw e.getCause() instanceof Exception cause ? cause : e;
    }
  }

  /**
   * One cluster for all that asks in this JVM: two TaskManagers with one slot each. It is started
   * when first asked for and ends with the JVM; do not close it.
   */
  public static synchronized LocalFlink shared() throws Exception {
    if (shared == null) {
      LocalFlink flink = start(LocalFlinkSettings.temporary().withTaskManagers(2, 1));
      Runtime.getRuntime().addShutdownHook(new Thread(flink::deleteFiles, "delete-flinks-files"));
      shared = flink;
    }
    return shared;
  }

  private static Configuration configuration(LocalFlinkSettings settings, Path directory) {
    Configuration flink = new Configuration();
    flink.set(RestOptions.ADDRESS, "localhost");
    flink.set(RestOptions.BIND_ADDRESS, "localhost");
    // The BLOB server accepts files without a login, and binds to all interfaces by default.
    flink.set(JobManagerOptions.BIND_HOST, "localhost");
    flink.set(TaskManagerOptions.BIND_HOST, "localhost");
    flink.set(RestOptions.PORT, settings.webPort());
    flink.set(RestOptions.BIND_PORT, Integer.toString(settings.webPort()));
    // Metrics are fetched when somebody looks, and no sooner than this after the last time.
    flink.set(MetricOptions.METRIC_FETCHER_UPDATE_INTERVAL, Duration.ofMillis(200));
    flink.set(
        TaskManagerOptions.NETWORK_MEMORY_MAX,
        MemorySize.ofMebiBytes(NETWORK_MEBIBYTES / Math.max(1, settings.taskManagers())));
    flink.set(TaskManagerOptions.MANAGED_MEMORY_SIZE, MemorySize.ofMebiBytes(MANAGED_MEBIBYTES));
    // Flink splits this setting into a list, and uses the system's temporary folder without it.
    if (!directory.toString().contains(",") && !directory.toString().contains(File.pathSeparator)) {
      flink.set(CoreOptions.TMP_DIRS, directory.toString());
    }
    flink.set(WebOptions.TMP_DIR, directory.toString());
    flink.set(CheckpointingOptions.CHECKPOINTS_DIRECTORY, checkpoints(directory));
    flink.set(WebOptions.LOG_PATH, logFile(directory).toString());
    flink.set(TaskManagerOptions.TASK_MANAGER_LOG_PATH, logFile(directory).toString());
    // Heartbeats carry the accumulators that show the round in the web UI.
    flink.set(HeartbeatManagerOptions.HEARTBEAT_INTERVAL, Duration.ofSeconds(2));
    settings.properties().forEach(flink::setString);
    return flink;
  }

  /** In a directory of its own, because the web UI offers every file next to it. */
  private static Path logFile(Path directory) {
    return directory.toAbsolutePath().resolve("log").resolve("flink.log");
  }

  /** The newest checkpoint that jobs have left in the directory of a cluster, as Flink names it. */
  public static Optional<String> newestCheckpoint(Path directory) throws IOException {
    try (Stream<Path> files =
        Files.walk(Files.createDirectories(directory.resolve("checkpoints")), 3)) {
      // A job counts on from the checkpoint that it began with.
      return files
          .filter(file -> file.endsWith("_metadata"))
          .map(Path::getParent)
          .filter(folder -> folder.getFileName().toString().matches("chk-\\d{1,18}"))
          .max(
              Comparator.comparingLong(
                  folder -> Long.parseLong(folder.getFileName().toString().replace("chk-", ""))))
          .map(FlinkPaths::of);
    }
  }

  private static String checkpoints(Path directory) {
    return FlinkPaths.of(directory.resolve("checkpoints"));
  }

  /** Where the web UI and the REST API answer, with the token if they require one. */
  public URI address() {
    String login =
        cluster
            .getConfiguration()
            .getOptional(ReadOnlyRest.TOKEN)
            .map(token -> "/?%s=%s".formatted(ReadOnlyRest.PARAMETER, token))
            .orElse("");
    return URI.create("http://localhost:" + cluster.getRestAddress().join().getPort() + login);
  }

  /** Takes the oldest TaskManager away and starts another. */
  public void replaceTaskManager() throws Exception {
    // The cluster numbers them in the order of their starts, those that are gone included.
    cluster.terminateTaskManager(gone++).get();
    cluster.startTaskManager();
  }

  Optional<SchedulerExecutionMode> schedulerMode() {
    return cluster.getConfiguration().getOptional(JobManagerOptions.SCHEDULER_MODE);
  }

  int slotsPerJob() {
    return cluster.getConfiguration().get(Aggregators.SLOTS);
  }

  /** Whether its checkpoints outlive it. */
  boolean isKept() {
    return !temporary;
  }

  MiniCluster cluster() {
    return cluster;
  }

  /** Where jobs put their checkpoints, as Flink names it. */
  String checkpoints() {
    return checkpoints(directory);
  }

  /** Where jobs put their savepoints, as Flink names it. */
  String savepoints() {
    return FlinkPaths.of(directory.resolve("savepoints"));
  }

  /** Ends the cluster with all its jobs. */
  @Override
  public void close() {
    try {
      cluster.closeAsync().get(STOP_SECONDS, TimeUnit.SECONDS);
    } catch (ExecutionException | TimeoutException e) {
      LOG.debug("the cluster did not stop; it will stop when this JVM exits", e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    stopLogging.run();
    if (temporary) {
      deleteFiles();
    }
  }

  private void deleteFiles() {
    FileUtils.deleteDirectoryQuietly(directory.toFile());
  }
}
