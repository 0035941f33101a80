// SPDX-License-Identifier: Apache-2.0
package anabranch.testbed;

import anabranch.client.link.Bandwidth;
import anabranch.client.topic.KafkaConnection;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.broker.FreePort;
import anabranch.kafka.broker.LocalBrokerProcess;
import anabranch.kafka.broker.LocalBrokerSettings;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.Callable;
import org.apache.flink.util.FileUtils;

/**
 * A Kafka broker and a Flink cluster in processes of their own. Whoever measures begins with {@link
 * #freshTaskManager()}, so that nothing of what was measured before is in its heap.
 */
public final class Testbed implements AutoCloseable {

  private final Path directory;
  private final LocalBrokerProcess broker;
  private final NarrowLine line;
  private final FlinkCluster cluster;
  private int federations;
  private boolean used;

  private Testbed(
      Path directory, LocalBrokerProcess broker, NarrowLine line, FlinkCluster cluster) {
    this.directory = directory;
    this.broker = broker;
    this.line = line;
    this.cluster = cluster;
  }

  /** Starts the processes and returns when they are ready. Clients are as near as the job. */
  public static Testbed start(ClusterSettings settings) throws IOException, InterruptedException {
    return start(settings, Bandwidth.UNLIMITED);
  }

  /**
   * Starts the processes and returns when they are ready.
   *
   * @param link between each client and the broker, as much up as down
   */
  public static Testbed start(ClusterSettings settings, Bandwidth link)
      throws IOException, InterruptedException {
    Path directory = Files.createTempDirectory("anabranch-bench");
    FlinkCluster cluster = null;
    LocalBrokerProcess broker = null;
    NarrowLine line = null;
    try {
      // All three start at the same time.
      cluster = FlinkCluster.launch(directory, settings);
      LocalBrokerSettings brokerSettings = LocalBrokerSettings.keptIn(directory.resolve("broker"));
      Set<Integer> taken = new HashSet<>();
      if (!link.isUnlimited()) {
        int behindTheLine = freePort(taken);
        line = NarrowLine.to(behindTheLine, link);
        brokerSettings = withClientListener(brokerSettings, behindTheLine, line.port(), taken);
      }
      Map<String, String> properties = new HashMap<>(brokerSettings.properties());
      if (!settings.syncs()) {
        properties.put("log.flush.interval.messages", Long.toString(Long.MAX_VALUE));
      }
      broker = LocalBrokerProcess.start(brokerSettings.withProperties(properties));
      cluster.awaitTaskManager();
      return new Testbed(directory, broker, line, cluster);
    } catch (IOException | IllegalStateException | InterruptedException e) {
      end(cluster, broker, line, directory);
      throw e;
    }
  }

  /** The listener advertises its relay, so clients keep to it while the job connects directly. */
  private static LocalBrokerSettings withClientListener(
      LocalBrokerSettings settings, int port, int relay, Set<Integer> taken) {
    int direct = freePort(taken);
    int controller = freePort(taken);
    Map<String, String> all = new HashMap<>();
    all.put("controller.quorum.voters", "1@localhost:" + controller);
    all.put(
        "listener.security.protocol.map",
        "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:PLAINTEXT");
    all.put(
        "listeners",
        "PLAINTEXT://localhost:%d,CONTROLLER://localhost:%d,CLIENTS://localhost:%d"
            .formatted(direct, controller, port));
    all.put(
        "advertised.listeners",
        "PLAINTEXT://localhost:%d,CLIENTS://localhost:%d".formatted(direct, relay));
    return settings.withPort(direct).withProperties(all);
  }

  /** A port stays free until the broker starts, so it may be offered twice. */
  private static int freePort(Set<Integer> taken) {
    int port = FreePort.find();
    return taken.add(port) ? port : freePort(taken);
  }

  /** How clients reach the broker: by their link, if they have one. */
  public KafkaConnection clientConnection() {
    return new KafkaConnection(
        line == null ? broker.bootstrapServers() : "localhost:" + line.port());
  }

  /**
   * Has a TaskManager that has run nothing yet, and no other. What the other processes needed until
   * now is forgotten.
   */
  public void freshTaskManager() throws IOException, InterruptedException {
    if (used) {
      cluster.launchTaskManager();
      cluster.awaitTaskManager();
      used = false;
    }
    usage().values().forEach(ProcessUsage::forgetPeak);
  }

  /**
   * A federation of its own name, with version 0 of a model and no job.
   *
   * @param settings of its configuration, each of the form {@code key=value}
   */
  public BenchFederation federation(SyntheticModel model, List<String> settings)
      throws ConfigException {
    federations++;
    return BenchFederation.begin(
        "bench-" + federations, broker.bootstrapServers(), model, settings);
  }

  /** Submits a federation's job and returns when it runs. */
  public RunningJob submit(BenchFederation federation, int parallelism, String stateBackend)
      throws Exception {
    return submit(federation.config(), parallelism, stateBackend);
  }

  /** The same for a federation that has its model. */
  public RunningJob submit(FederationConfig config, int parallelism, String stateBackend)
      throws Exception {
    used = true;
    return RunningJob.submit(
        cluster, config, parallelism, stateBackend, directory.resolve("checkpoints"));
  }

  /** Processor time that each process has used until now. */
  public ProcessorTime processorTime() {
    Map<MeasuredProcess, Double> seconds = new EnumMap<>(MeasuredProcess.class);
    usage().forEach((process, usage) -> seconds.put(process, usage.cpuSeconds()));
    return new ProcessorTime(seconds);
  }

  /**
   * The most memory that each process had resident since {@link #freshTaskManager()}, in bytes;
   * nothing where there is no /proc.
   */
  public Map<MeasuredProcess, Long> peakRssBytes() {
    Map<MeasuredProcess, Long> bytes = new EnumMap<>(MeasuredProcess.class);
    usage()
        .forEach(
            (process, usage) -> usage.peakRssBytes().ifPresent(rss -> bytes.put(process, rss)));
    return bytes;
  }

  /**
   * The most bytes that a garbage collection left in the TaskManager's heap; empty if there was
   * none.
   */
  public OptionalLong peakHeapBytes() {
    return cluster.collections().peakAfterCollection();
  }

  /** Has the TaskManager collect its whole heap again and again until this is closed. */
  public HeapCollector collectHeap() throws IOException {
    return HeapCollector.of(cluster.taskManager().orElseThrow().process());
  }

  /**
   * The most bytes that the TaskManager's heap had in use when all of it was collected; empty if it
   * never was.
   */
  public OptionalLong peakLiveBytes() {
    return cluster.collections().peakAfterWholeCollection();
  }

  private Map<MeasuredProcess, ProcessUsage> usage() {
    Map<MeasuredProcess, ProcessUsage> usage = new EnumMap<>(MeasuredProcess.class);
    usage.put(
        MeasuredProcess.BROKER, new ProcessUsage(ProcessHandle.of(broker.pid()).orElseThrow()));
    cluster.taskManager().ifPresent(found -> usage.put(MeasuredProcess.TASK_MANAGER, found));
    cluster.jobManager().ifPresent(found -> usage.put(MeasuredProcess.JOB_MANAGER, found));
    usage.put(MeasuredProcess.CLIENTS, new ProcessUsage(ProcessHandle.current()));
    return usage;
  }

  /** Does something while the TaskManager stands still, so that no job reads what is written. */
  public <T> T whileSuspended(Callable<T> doing) throws Exception {
    cluster.suspendTaskManager();
    try {
      return doing.call();
    } finally {
      cluster.resumeTaskManager();
    }
  }

  /** How the cluster is set up. */
  public ClusterSettings settings() {
    return cluster.settings();
  }

  /** Ends the TaskManager, so that the broker has the machine for itself. */
  public void endTaskManager() {
    cluster.endTaskManager();
  }

  @Override
  public void close() {
    end(cluster, broker, line, directory);
  }

  private static void end(
      FlinkCluster cluster, LocalBrokerProcess broker, NarrowLine line, Path directory) {
    if (cluster != null) {
      cluster.close();
    }
    if (broker != null) {
      broker.close();
    }
    if (line != null) {
      line.close();
    }
    FileUtils.deleteDirectoryQuietly(directory.toFile());
  }
}
