// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.client.protection.Opener;
import anabranch.client.protection.OpenerService;
import anabranch.client.topic.GlobalModel;
import anabranch.client.topic.GlobalModelReader;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.ModelInitializer;
import anabranch.job.Aggregators;
import anabranch.job.LocalCheckpoints;
import anabranch.job.Main;
import anabranch.job.ReactiveMode;
import anabranch.job.SyncedCheckpoints;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.job.config.FederationConfigLoader;
import anabranch.kafka.broker.BrokerLogs;
import anabranch.kafka.broker.JobListener;
import anabranch.kafka.broker.LocalBroker;
import anabranch.kafka.broker.LocalBrokerSettings;
import anabranch.kafka.topics.Difference;
import anabranch.kafka.topics.TopicSetup;
import anabranch.kafka.topics.TopicState;
import anabranch.protocol.Internal;
import anabranch.protocol.Topics;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.EncryptedSlices;
import anabranch.protocol.privacy.ModelKey;
import anabranch.udf.choice.Plugins;
import anabranch.udf.state.ValueFiles;
import java.io.File;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import org.apache.flink.api.common.JobID;
import org.apache.flink.client.ClientUtils;
import org.apache.flink.configuration.CheckpointingOptions;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.JobManagerOptions;
import org.apache.flink.configuration.StateBackendOptions;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.core.fs.Path;
import org.apache.flink.runtime.checkpoint.CheckpointStatsSnapshot;
import org.apache.flink.runtime.checkpoint.CompletedCheckpointStats;
import org.apache.flink.runtime.client.JobExecutionException;
import org.apache.flink.runtime.client.JobInitializationException;
import org.apache.flink.runtime.executiongraph.AccessExecutionGraph;
import org.apache.flink.runtime.executiongraph.AccessExecutionVertex;
import org.apache.flink.runtime.jobgraph.SavepointRestoreSettings;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.graph.StreamGraph;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A federation in this JVM with nothing left out but its clients: a Kafka broker, the topics,
 * version 0 of a model, a Flink cluster with its web UI, and the job.
 *
 * <pre>{@code
 * try (LocalFederation federation =
 *     LocalFederation.of("federation=demo", "cohort.size=2")
 *         .model(model::manifest, model.initialWeights(1))
 *         .start()) {
 *   // Clients find it by federation.connection() and federation.config().topics().
 * }
 * }</pre>
 *
 * <p>One job runs at a time; it can be stopped and submitted again. Not safe for use by several
 * threads at once.
 */
public final class LocalFederation implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(LocalFederation.class);
  private static final int STOP_SECONDS = 120;

  private final LocalFlinkSettings flinkSettings;
  private final boolean flinkIsGiven;
  private final Consumer<String> listener;
  private LocalBroker broker;
  private Optional<JobListener> jobListener = Optional.empty();
  private FederationConfig config;
  private LocalFlink flink;
  private JobID job;
  private LogCleanup cleanup;

  /** Null for the directory of the cluster. */
  private String checkpoints;

  private final List<Thread> openers = new ArrayList<>();

  private LocalFederation(Builder how) {
    flinkSettings = how.flinkSettings;
    flinkIsGiven = how.givenFlink != null;
    flink = how.givenFlink;
    listener = how.listener;
  }

  /** Loads a configuration that names this broker. */
  @FunctionalInterface
  public interface ConfigSource {
    FederationConfig load(String bootstrapServers) throws ConfigException;
  }

  /** A federation with this configuration. */
  public static Builder of(ConfigSource config) {
    return new Builder(config);
  }

  /**
   * A federation with this configuration.
   *
   * @param settings each of the form {@code key=value}; the broker's address is added
   */
  public static Builder of(String... settings) {
    return of(bootstrapServers -> {
      List<String> all = new ArrayList<>(List.of(settings));
      all.add("kafka.bootstrap-servers=" + bootstrapServers);
      return FederationConfigLoader.load(null, all);
    });
  }

  /** Says what a federation is made of. It brings a broker and a cluster unless some are given. */
  public static final class Builder {

    private final ConfigSource config;
    private IntFunction<ModelManifest> manifest;
    private List<float[]> weights;
    private LocalKeys keys = LocalKeys.NONE;
    private boolean withoutModel;
    private LocalBrokerSettings brokerSettings = LocalBrokerSettings.temporary();
    private String givenBroker;
    private LocalFlinkSettings flinkSettings = LocalFlinkSettings.temporary();
    private LocalFlink givenFlink;
    private Consumer<String> listener = step -> {};

    private Builder(ConfigSource config) {
      this.config = config;
    }

    /**
     * Has the federation created: its topics, and version 0 of this model. Without a model the
     * given broker has the federation already.
     *
     * @param manifest by the number of versions that the model topic keeps
     * @param weights of version 0, one flat vector a block
     */
    public Builder model(IntFunction<ModelManifest> manifest, List<float[]> weights) {
      this.manifest = manifest;
      this.weights = weights;
      return this;
    }

    /**
     * Has the federation's topics created and no model: one has to be on them before the job is
     * submitted.
     */
    public Builder withoutModel() {
      withoutModel = true;
      return this;
    }

    /** The keys that its configuration names: openers are started, the model is encrypted. */
    public Builder keys(LocalKeys all) {
      keys = all;
      return this;
    }

    /** How its own broker is started. */
    public Builder broker(LocalBrokerSettings settings) {
      brokerSettings = settings;
      return this;
    }

    /** Takes a broker that runs, and leaves it running. */
    public Builder on(String bootstrapServers) {
      givenBroker = bootstrapServers;
      return this;
    }

    /** Takes a Flink cluster that runs, and leaves it running. */
    public Builder on(LocalFlink cluster) {
      givenFlink = cluster;
      return this;
    }

    /** How its own Flink cluster is started. */
    public Builder flink(LocalFlinkSettings settings) {
      flinkSettings = settings;
      return this;
    }

    /**
     * Takes the {@link LocalBroker#shared() broker} and the {@link LocalFlink#shared() cluster} of
     * this JVM, where its name must be its own.
     */
    public Builder shared() throws Exception {
      return on(LocalBroker.shared().bootstrapServers()).on(LocalFlink.shared());
    }

    /** Is told what is about to be started, such as "the Kafka broker". */
    public Builder telling(Consumer<String> started) {
      listener = started;
      return this;
    }

    /**
     * Starts everything but Flink, which the first submission brings.
     *
     * @throws ConfigException if the configuration is not sound
     */
    public LocalFederation prepare() throws ConfigException {
      LocalFederation federation = new LocalFederation(this);
      try {
        federation.prepare(this);
        return federation;
      } catch (ConfigException | RuntimeException e) {
        federation.close();
        throw e;
      }
    }

    /** Starts everything and submits the job. */
    public LocalFederation start() throws Exception {
      LocalFederation federation = prepare();
      try {
        federation.submit(JobStart.PLAIN);
        return federation;
      } catch (Exception e) {
        federation.close();
        throw e;
      }
    }
  }

  private void prepare(Builder how) throws ConfigException {
    String bootstrapServers = how.givenBroker;
    if (bootstrapServers == null) {
      listener.accept("the Kafka broker");
      broker = LocalBroker.start(how.brokerSettings);
      bootstrapServers = broker.bootstrapServers();
      jobListener = broker.jobListener();
    }
    config = how.config.load(bootstrapServers);
    if (how.withoutModel) {
      createTopics(config, config.topics());
    } else if (how.manifest != null) {
      listener.accept("the federation: topics and model");
      createTopics(config, config.topics());
      new ModelInitializer(connection(), config.topics())
          .publish(
              how.keys
                  .modelKey()
                  .manifest(
                      EncryptedSlices.cut(
                          how.manifest.apply(config.modelRing()), config.training()),
                      config.bounds().parameters(),
                      config.privacy().bufferMaxExponent()),
              how.weights,
              how.keys.modelKey());
    }
    if (broker != null && !config.kafka().topics().keepUpdates()) {
      cleanup = LogCleanup.start(new BrokerLogs(broker), config, connection());
    }
    for (Opener opener : how.keys.openers()) {
      Thread thread =
          new Thread(
              new OpenerService(opener, connection(), config.topics(), LOG::info),
              "opener-" + (openers.size() + 1));
      thread.setDaemon(true);
      thread.start();
      openers.add(thread);
    }
  }

  /** Creates topics on which a client that cannot encrypt a model can publish it. */
  Topics createPlainTopics() {
    Topics plain = new Topics(config.federation() + "-plain");
    createTopics(config, plain);
    return plain;
  }

  /** Publishes the model on those topics as this federation's version 0, encrypted. */
  void publishEncrypted(Topics plain, ModelKey key) {
    try (GlobalModelReader reader = GlobalModelReader.ofAllBlocks(connection(), plain)) {
      GlobalModel model =
          reader
              .newest(Duration.ofSeconds(STOP_SECONDS))
              .orElseThrow(() -> new IllegalStateException("no model was published"));
      ModelManifest manifest =
          key.manifest(
              EncryptedSlices.cut(model.manifest(), config.training()),
              config.bounds().parameters(),
              config.privacy().bufferMaxExponent());
      List<float[]> weights =
          manifest.blocks().stream().map(block -> model.weights().get(block.index())).toList();
      new ModelInitializer(connection(), config.topics()).publish(manifest, weights, key);
    }
  }

  private static void createTopics(FederationConfig config, Topics names) {
    Map<String, String> client = new HashMap<>(config.kafka().properties());
    client.put("bootstrap.servers", config.kafka().bootstrapServers());
    try (TopicSetup topics = TopicSetup.connect(client)) {
      for (TopicState topic : topics.create(ConfiguredTopics.of(config, names, 1))) {
        topic.differences().stream()
            .filter(Difference::correctable)
            .forEach(each ->
                LOG.warn(
                    "{} keeps {}={}. To apply the configured {}, run 'anabranch topics create --correct'",
                    topic.name(),
                    each.what(),
                    each.found(),
                    each.wanted()));
      }
    }
  }

  /** Starts the Flink cluster unless it is running. May be called from any thread. */
  @Internal
  public synchronized LocalFlink startFlink() throws Exception {
    if (flink == null) {
      listener.accept("the Flink cluster");
      flink = LocalFlink.start(flinkSettings);
    }
    return flink;
  }

  /**
   * Returns another federation on the same broker and cluster. May be called from any thread.
   *
   * @param other its configuration; its topics must exist
   * @param checkpointDirectory as Flink names it
   */
  @Internal
  public LocalFederation sibling(FederationConfig other, String checkpointDirectory)
      throws Exception {
    LocalFederation sibling =
        of(servers -> other).on(other.kafka().bootstrapServers()).on(startFlink()).prepare();
    sibling.checkpoints = checkpointDirectory;
    sibling.jobListener = jobListener;
    if (broker != null && !other.kafka().topics().keepUpdates()) {
      sibling.cleanup = LogCleanup.start(new BrokerLogs(broker), other, connection());
    }
    return sibling;
  }

  /** Submits the job and returns once it is there. */
  public void submit(JobStart start) throws Exception {
    submit(start, env -> {});
  }

  /**
   * Submits the job and returns once it is there.
   *
   * @param beside adds operators that run and are saved with it
   * @throws anabranch.job.SubmissionException if the topics or the model are missing, or another
   *     job runs the federation
   */
  public void submit(JobStart start, Consumer<StreamExecutionEnvironment> beside) throws Exception {
    startFlink();
    Configuration settings = new Configuration();
    settings.set(StateBackendOptions.STATE_BACKEND, start.stateBackend());
    settings.set(
        CheckpointingOptions.CHECKPOINTS_DIRECTORY,
        checkpoints == null ? flink.checkpoints() : checkpoints);
    if (flink.isKept()) {
      SyncedCheckpoints.enable(settings);
    } else {
      LocalCheckpoints.enable(settings);
    }
    settings.set(Aggregators.SLOTS, flink.slotsPerJob());
    flink.schedulerMode().ifPresent(mode -> settings.set(JobManagerOptions.SCHEDULER_MODE, mode));
    StreamExecutionEnvironment env = StreamExecutionEnvironment.getExecutionEnvironment(settings);
    env.setParallelism(start.parallelism());
    Main.define(env, forJob(config), start.rewind(), start.takeOver(), start.allowLostRounds());
    beside.accept(env);
    StreamGraph graph = ReactiveMode.graphOf(env);
    graph.setJobName(Main.jobName(config));
    if (start.savepoint() != null) {
      graph.setSavepointRestoreSettings(SavepointRestoreSettings.forPath(start.savepoint()));
    }
    submit(graph);
  }

  /** A configuration for this federation's broker, as a job in this process should use it. */
  @Internal
  public FederationConfig forJob(FederationConfig given) {
    return jobListener.map(own -> given.through(own.address(), own.login())).orElse(given);
  }

  /** Submits any other job in place of the federation's, and returns once it is there. */
  @Internal
  public void submit(StreamGraph graph) throws Exception {
    graph.setJobId(new JobID());
    // The tasks' user-code class loader sees only the jars that come with the graph.
    Plugins.jars().forEach(jar -> graph.addJar(new Path(jar.toUri())));
    MiniCluster cluster = startFlink().cluster();
    JobID submitted = cluster.submitJob(graph).get().getJobID();
    job = submitted;
    try {
      ClientUtils.waitUntilJobInitializationFinished(
          () -> cluster.getJobStatus(submitted).get(),
          () -> cluster.requestJobResult(submitted).get(),
          LocalFederation.class.getClassLoader());
    } catch (JobInitializationException e) {
      JobFailures.refuseIfUnknownOperator(e);
      throw e;
    }
  }

  /** The configuration, with the broker's address. */
  public FederationConfig config() {
    return config;
  }

  /** How clients reach the broker. */
  public KafkaConnection connection() {
    return new KafkaConnection(config.kafka().bootstrapServers(), config.kafka().properties());
  }

  /** Where the web UI and the REST API answer, once a job was submitted. */
  public URI webUi() {
    return flink.address();
  }

  /** Id of the newest job. */
  public JobID job() {
    return job;
  }

  /** Why the newest job has failed or was cancelled, empty otherwise. */
  public Optional<Throwable> failure() throws InterruptedException {
    MiniCluster cluster = flink.cluster();
    try {
      if (cluster.getJobStatus(job).get().isGloballyTerminalState()) {
        cluster
            .requestJobResult(job)
            .get()
            .toJobExecutionResult(LocalFederation.class.getClassLoader());
      }
      return Optional.empty();
    } catch (JobExecutionException e) {
      return Optional.of(e);
    } catch (ExecutionException | IOException | ClassNotFoundException e) {
      throw new IllegalStateException(
          "the cluster does not report the job's status: " + JobFailures.reason(e), e);
    }
  }

  /**
   * @throws IllegalStateException if the newest job has failed; the message says why
   */
  public void requireHealth() throws InterruptedException {
    Optional<Throwable> failure = failure();
    if (failure.isPresent()) {
      throw new IllegalStateException(
          "the job has failed: " + JobFailures.reason(failure.get()), failure.get());
    }
  }

  /** What Flink knows of the newest job: its vertices, their attempts, its checkpoints. */
  public AccessExecutionGraph execution() throws Exception {
    return flink.cluster().getArchivedExecutionGraph(job).get();
  }

  /** The size of the newest job's last checkpoint, 0 before its first. */
  public long checkpointBytes() throws Exception {
    CheckpointStatsSnapshot statistics = execution().getCheckpointStatsSnapshot();
    CompletedCheckpointStats last =
        statistics == null ? null : statistics.getHistory().getLatestCompletedCheckpoint();
    if (last == null) {
      return 0;
    }
    String folder = new Path(last.getExternalPath()).getPath();
    return last.getStateSize() + ValueFiles.size(new File(folder).toPath());
  }

  /** How often the newest job began anew by itself. */
  public int restarts() throws Exception {
    return restarts(execution());
  }

  static int restarts(AccessExecutionGraph graph) {
    int most = 0;
    for (AccessExecutionVertex vertex : graph.getAllExecutionVertices()) {
      most = Math.max(most, vertex.getCurrentExecutionAttempt().getAttemptNumber());
    }
    return most;
  }

  /** Takes the oldest TaskManager away and starts another. */
  public void replaceTaskManager() throws Exception {
    flink.replaceTaskManager();
  }

  /** Stops the job and returns its savepoint. */
  public String stopWithSavepoint() throws Exception {
    String path =
        flink
            .cluster()
            .stopWithSavepoint(
                job, flink.savepoints(), /* terminate= */ false, SavepointFormatType.CANONICAL)
            .get();
    flink.cluster().requestJobResult(job).get();
    return path;
  }

  /** Cancels the job if it runs, and returns when it has ended. */
  public void cancel() throws InterruptedException, ExecutionException, TimeoutException {
    MiniCluster cluster = flink.cluster();
    if (!cluster.getJobStatus(job).get().isGloballyTerminalState()) {
      cluster.cancelJob(job).get(STOP_SECONDS, TimeUnit.SECONDS);
      cluster.requestJobResult(job).get(STOP_SECONDS, TimeUnit.SECONDS);
    }
  }

  /**
   * Cancels the job, then ends the cluster and the broker that were not given. What was started is
   * ended even if the thread was interrupted.
   */
  @Override
  public void close() {
    openers.forEach(Thread::interrupt);
    boolean interrupted = Thread.interrupted();
    try {
      if (cleanup != null) {
        cleanup.close();
      }
      if (job != null) {
        cancel();
      }
      for (Thread opener : openers) {
        opener.join(TimeUnit.SECONDS.toMillis(5));
      }
    } catch (ExecutionException | TimeoutException e) {
      LOG.debug("the job did not stop; it will stop with its cluster", e);
    } catch (InterruptedException e) {
      interrupted = true;
    }
    if (flink != null && !flinkIsGiven) {
      flink.close();
    }
    if (broker != null) {
      broker.close();
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
