// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import anabranch.job.FlinkPaths;
import anabranch.job.testkit.Await;
import anabranch.kafka.broker.FreePort;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.net.URLConnection;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.flink.runtime.entrypoint.StandaloneSessionClusterEntrypoint;

/**
 * A standalone session cluster with the configuration of {@code deploy/flink}: a JobManager and
 * TaskManagers of one slot each, every one a process of its own.
 */
final class FlinkCluster implements AutoCloseable {

  /** No answer of the REST API about metrics is older. */
  static final Duration METRICS_AGE = Duration.ofMillis(600);

  private static final Duration METRICS_INTERVAL = Duration.ofMillis(300);
  private static final Duration PATIENCE = Duration.ofMinutes(5);
  private static final Pattern SUBMITTED =
      Pattern.compile("Job has been submitted with JobID ([0-9a-f]{32})");
  private static final Pattern SAVED = Pattern.compile("Savepoint completed. Path: (\\S+)");

  private static final int PROMETHEUS_PORTS = 20;
  private static final int SAMPLES_MILLIS = 5_000;
  private static final Pattern SAMPLE = Pattern.compile("(?m)^(flink_[A-Za-z0-9_]+)");

  private final int prometheus = FreePort.find();
  private final FlinkInstallation flink;
  private final Path directory;
  private final LocalZooKeeper zooKeeper;
  private final Path conf;

  /** Working them out takes a JVM each. */
  private final List<String> jobManagerCommand;

  private final Map<String, String> moreEnvironment = new HashMap<>();

  private final List<String> taskManagerCommand;
  private final FlinkRest rest;
  private final Map<String, ChildProcess> taskManagers = new LinkedHashMap<>();
  private ChildProcess jobManager;
  private int started;
  private int commands;

  private FlinkCluster(Path directory, Map<String, String> settings, List<Path> libraries)
      throws Exception {
    flink = FlinkInstallation.chosen().with(libraries, directory.resolve("lib"));
    this.directory = directory;
    zooKeeper = LocalZooKeeper.start(directory.resolve("zookeeper"));
    int port = FreePort.find();
    rest = new FlinkRest(URI.create("http://localhost:" + port));
    FlinkConfiguration deployed = FlinkConfiguration.deployed();
    // Processes that live for a minute do not win back what the second compiler takes. On a busy
    // machine a process is slow, not broken; Flink's own key for that (pekko.startup-timeout) sets
    // nothing.
    String flags =
        deployed.get("env.java.opts.all").orElse("")
            + " -XX:TieredStopAtLevel=1 -Dpekko.remote.classic.startup-timeout=2m";
    conf =
        deployed
            .with(differences(port))
            .with(Map.of("env.java.opts.all", flags))
            .with(settings)
            .write(directory.resolve("conf"));
    jobManagerCommand = new ArrayList<>(flink.jobManager(conf));
    taskManagerCommand = flink.taskManager(conf);
  }

  /**
   * Starts all processes and does not wait until they know each other.
   *
   * @param directory of configuration, logs and state
   * @param taskManagers how many to begin with
   */
  static FlinkCluster start(Path directory, int taskManagers) throws Exception {
    return start(directory, taskManagers, Map.of());
  }

  /** The same with settings of Flink's own, over all others. */
  static FlinkCluster start(Path directory, int taskManagers, Map<String, String> settings)
      throws Exception {
    return start(directory, taskManagers, settings, List.of(), Map.of());
  }

  /**
   * The same on a cluster that others have set up.
   *
   * @param libraries further jars in Flink's {@code lib/}
   * @param environment further variables of all processes
   */
  static FlinkCluster start(
      Path directory,
      int taskManagers,
      Map<String, String> settings,
      List<Path> libraries,
      Map<String, String> environment)
      throws Exception {
    FlinkCluster cluster = new FlinkCluster(directory, settings, libraries);
    cluster.moreEnvironment.putAll(environment);
    try {
      cluster.startJobManager();
      for (int i = 0; i < taskManagers; i++) {
        cluster.startTaskManager();
      }
      return cluster;
    } catch (Exception | Error e) {
      cluster.close();
      throw e;
    }
  }

  /**
   * Starts a JobManager in application mode, which runs the job's jar itself, and no TaskManager.
   * Needs the {@link AssembledFlink}.
   */
  static FlinkCluster application(
      Path directory,
      Map<String, String> settings,
      Map<String, String> environment,
      List<String> arguments)
      throws Exception {
    FlinkCluster cluster = new FlinkCluster(directory, settings, List.of());
    cluster.moreEnvironment.putAll(environment);
    List<String> command = cluster.jobManagerCommand;
    command.set(
        command.indexOf(StandaloneSessionClusterEntrypoint.class.getName()),
        "org.apache.flink.container.entrypoint.StandaloneApplicationClusterEntryPoint");
    // Without the dashes, Flink takes --config for an abbreviation of its own --configDir.
    command.addAll(List.of("--jars", Repository.ROOT.resolve(Repository.JOB_JAR).toString(), "--"));
    command.addAll(arguments);
    cluster.startJobManager();
    return cluster;
  }

  ChildProcess jobManager() {
    return jobManager;
  }

  /** Ports that are free, folders of this test, and less memory than a machine has for itself. */
  private Map<String, String> differences(int restPort) {
    Map<String, String> values = new HashMap<>();
    for (String host :
        List.of(
            "jobmanager.rpc.address",
            "jobmanager.bind-host",
            "rest.address",
            "rest.bind-address",
            "taskmanager.host",
            "taskmanager.bind-host")) {
      values.put(host, "localhost");
    }
    values.put("rest.port", Integer.toString(restPort));
    values.put("high-availability.jobmanager.port", Integer.toString(FreePort.find()));
    values.put("high-availability.zookeeper.quorum", zooKeeper.address());
    values.put(
        "high-availability.storageDir", FlinkPaths.of(directory.resolve("high-availability")));
    values.put("blob.server.port", Integer.toString(FreePort.find()));
    values.put("metrics.reporter.prom.port", prometheus + "-" + (prometheus + PROMETHEUS_PORTS));
    values.put("metrics.fetcher.update-interval", METRICS_INTERVAL.toMillis() + "ms");
    values.put("user.artifacts.base-dir", directory.resolve("artifacts").toString());
    values.put("io.tmp.dirs", directory.resolve("tmp").toString());
    values.put("execution.checkpointing.dir", FlinkPaths.of(directory.resolve("checkpoints")));
    values.put(
        "execution.checkpointing.savepoint-dir", FlinkPaths.of(directory.resolve("savepoints")));
    values.put("jobmanager.memory.process.size", "1g");
    values.put("taskmanager.memory.process.size", "1280m");
    // A busy machine is slow, not broken.
    values.put("pekko.ask.timeout", "1min");
    values.put("taskmanager.slot.timeout", "10s");
    // The heap is taken from the system at once: what grows later is not the heap.
    values.put("env.java.opts.taskmanager", "-XX:+UseSerialGC -XX:+AlwaysPreTouch");
    return values;
  }

  FlinkRest rest() {
    return rest;
  }

  /** Submits the job by {@code flink run} and returns its id. */
  String run(List<String> options, List<String> arguments) throws Exception {
    List<String> command = new ArrayList<>(List.of("run", "--detached"));
    command.addAll(options);
    command.add(Repository.JOB_JAR);
    command.addAll(arguments);
    return submit(command);
  }

  /** Submits a job by {@code flink} with these arguments and returns the job's id. */
  String submit(List<String> arguments) throws Exception {
    String said = flink(arguments);
    Matcher submitted = SUBMITTED.matcher(said);
    if (!submitted.find()) {
      throw new AssertionError("no job was submitted: " + said);
    }
    return submitted.group(1);
  }

  /** Stops a job by {@code flink stop} and returns the path of its savepoint. */
  String stop(String job) throws Exception {
    String said = flink(List.of("stop", job));
    Matcher saved = SAVED.matcher(said);
    if (!saved.find()) {
      throw new AssertionError("no savepoint was taken: " + said);
    }
    return saved.group(1);
  }

  /** Runs {@code flink} with these arguments and returns what it says. */
  String flink(List<String> arguments) throws Exception {
    List<String> command = new ArrayList<>(flink.commandLine(conf));
    command.addAll(arguments);
    try (ChildProcess process =
        ChildProcess.start("flink-" + ++commands, logs(), command, environment())) {
      return process.finish(PATIENCE);
    }
  }

  /** Kills the JobManager. */
  void killJobManager() throws Exception {
    jobManager.kill();
  }

  /** Kills the oldest TaskManager. */
  void killTaskManager() throws Exception {
    String oldest = taskManagers.keySet().iterator().next();
    taskManagers.remove(oldest).kill();
  }

  /** Starts one more. */
  void startTaskManager() throws Exception {
    String id = "taskmanager-" + ++started;
    List<String> command = new ArrayList<>(taskManagerCommand);
    command.addAll(FlinkInstallation.named(id));
    taskManagers.put(id, ChildProcess.start(id, logs(), command, environment()));
  }

  /** Starts a JobManager, in the place of one that was killed if there was one. */
  void startJobManager() throws Exception {
    jobManager = ChildProcess.start("jobmanager", logs(), jobManagerCommand, environment());
  }

  /** Waits until the JobManager knows all that run. */
  void awaitTaskManagers() throws Exception {
    Await.until(
        () -> "%d TaskManagers are known".formatted(taskManagers.size()),
        PATIENCE,
        () -> {
          requireAllAlive();
          return rest.taskManagers() == taskManagers.size();
        });
  }

  private void requireAllAlive() throws Exception {
    for (ChildProcess process : processes()) {
      if (!process.isAlive()) {
        throw new AssertionError("a process of the cluster has ended: " + process.output());
      }
    }
  }

  /** What the oldest TaskManager occupies. */
  Footprint footprint() throws Exception {
    return taskManagers.values().iterator().next().footprint();
  }

  /** Names of the metrics that all processes show to Prometheus. */
  Set<String> prometheusMetrics() throws Exception {
    Set<String> names = new HashSet<>();
    for (int port = prometheus; port <= prometheus + PROMETHEUS_PORTS; port++) {
      URLConnection connection =
          URI.create("http://localhost:" + port + "/metrics").toURL().openConnection();
      connection.setConnectTimeout(SAMPLES_MILLIS);
      connection.setReadTimeout(SAMPLES_MILLIS);
      try (InputStream shown = connection.getInputStream()) {
        Matcher sample = SAMPLE.matcher(new String(shown.readAllBytes(), StandardCharsets.UTF_8));
        while (sample.find()) {
          names.add(sample.group());
        }
      } catch (IOException e) {
        // Each process has taken one of the ports; what has taken another may be anything.
        continue;
      }
    }
    return names;
  }

  private Path logs() {
    return directory.resolve("logs");
  }

  /** What {@code flink} needs to find this cluster. */
  Map<String, String> environment() {
    Map<String, String> all = new HashMap<>(flink.environment(conf));
    all.putAll(moreEnvironment);
    return all;
  }

  private List<ChildProcess> processes() {
    List<ChildProcess> all = new ArrayList<>(taskManagers.values());
    if (jobManager != null) {
      all.add(jobManager);
    }
    return all;
  }

  @Override
  public void close() {
    for (ChildProcess process : processes()) {
      process.close();
    }
    zooKeeper.close();
  }
}
