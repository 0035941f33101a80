// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import anabranch.job.config.ConfigException;
import anabranch.job.config.ConfigWarnings;
import anabranch.job.config.FederationConfig;
import anabranch.job.config.FederationConfigLoader;
import anabranch.job.kafka.CheckInTerms;
import anabranch.job.kafka.GroupLease;
import anabranch.job.kafka.RoomForRound;
import anabranch.job.kafka.TopicSnapshot;
import anabranch.job.login.LoginClasses;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.choice.PluginException;
import anabranch.udf.choice.Plugins;
import anabranch.udf.operator.FederationTakenException;
import anabranch.udf.round.FederationPolicy;
import anabranch.udf.round.UpdateSize;
import anabranch.udf.similarity.Nd4jCheck;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import org.apache.flink.configuration.PipelineOptionsInternal;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.graph.StreamGraph;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;

/**
 * The entry point of the jar: {@code flink run job.jar --config federation.yaml}.
 *
 * <p>Where the file of the submitter cannot be read, as with an upload to the web UI, every key can
 * be given by {@code --set}.
 */
@Command(
    name = "anabranch-job",
    mixinStandardHelpOptions = true,
    description = "Run a federation: read client updates from Kafka and publish the model.")
public final class Main {

  /** The help text of {@code --allow-lost-rounds}. */
  public static final String ALLOW_LOST_ROUNDS =
      "Without a checkpoint, continue from older weights if the newest version"
          + " cannot be rebuilt from the topics. They are published under a new version"
          + " number.";

  /** How long a job may take beyond its round until all that it announced is readable. */
  private static final Duration HANDOVER = Duration.ofMinutes(2);

  @Option(names = "--config", paramLabel = "FILE", description = "federation.yaml")
  private Path file;

  @Option(
      names = "--set",
      paramLabel = "KEY=VALUE",
      description = "Override a configuration key. Repeatable.")
  private List<String> settings = List.of();

  @Option(
      names = "--plugin",
      paramLabel = "JAR",
      description = "Load this plug-in or login library, and send it to the cluster. Repeatable.")
  private List<Path> plugins = List.of();

  @Option(
      names = "--rewind",
      description =
          "Resume from a state that is older than the topics, under a new incarnation."
              + " If the state is not older, republish the model.")
  private boolean rewind;

  @Option(
      names = "--take-over",
      description = {
        "Ask the running job to stop after its round, and continue without its state."
            + " Use this if its cluster is unreachable; a savepoint preserves more."
      })
  private boolean takeOver;

  @Option(names = "--allow-lost-rounds", description = ALLOW_LOST_ROUNDS)
  private boolean allowLostRounds;

  private Main() {}

  /**
   * Submits the job.
   *
   * @throws SubmissionException if the topics or the model are missing
   */
  public static void main(String[] args) throws Exception {
    Main main = new Main();
    CommandLine command = new CommandLine(main);
    try {
      CommandLine.ParseResult parsed = command.parseArgs(args);
      if (CommandLine.printHelpIfRequested(parsed)) {
        return;
      }
    } catch (ParameterException e) {
      throw new SubmissionException(e.getMessage() + ". Try --help");
    }
    try {
      Plugins.callWith(
          main.plugins,
          () -> {
            main.run();
            return null;
          });
    } catch (PluginException e) {
      throw new SubmissionException(e.getMessage(), e);
    }
  }

  private void run() throws Exception {
    FederationConfig config = config();
    StreamExecutionEnvironment env = StreamExecutionEnvironment.getExecutionEnvironment();
    BrokerWait.run(
        env.getConfiguration(),
        config,
        () -> define(env, config, rewind, takeOver, allowLostRounds));
    if (!config.signed()) {
      System.out.printf(
          "auth is open: anyone who can write to %s and %s can take part under any name;"
              + " 'auth: signed' binds each name to a key%n",
          config.topics().clients(), config.topics().updates());
    }
    StreamGraph graph = ReactiveMode.graphOf(env);
    graph.setJobName(jobName(config));
    env.execute(graph);
  }

  /** Flink's command line writes log messages to a file, where the submitter would miss them. */
  private static void warn(String warning) {
    System.err.println("warning: " + warning);
  }

  /** What Flink calls the job of a federation. */
  public static String jobName(FederationConfig config) {
    return "anabranch: " + config.federation();
  }

  private FederationConfig config() {
    try {
      FederationConfig config = FederationConfigLoader.load(file, settings, Main::warn);
      ConfigWarnings.atStartup(config).forEach(Main::warn);
      return config;
    } catch (ConfigException e) {
      throw new SubmissionException(e.getMessage(), e);
    }
  }

  /**
   * Looks at the topics and adds the federation's operators to an environment.
   *
   * @param rewind whether a state that is older than the topics goes on under a new incarnation
   * @param takeOver whether a job that runs the federation is asked to end with its round, which
   *     this method then waits for
   * @throws SubmissionException if the topics or the model are missing, the configuration is for
   *     another model, or another job runs the federation
   */
  public static void define(
      StreamExecutionEnvironment env, FederationConfig config, boolean rewind, boolean takeOver) {
    define(env, config, rewind, takeOver, false);
  }

  /**
   * The same with permission to lose rounds.
   *
   * @param allowLostRounds see {@link #ALLOW_LOST_ROUNDS}
   */
  public static void define(
      StreamExecutionEnvironment env,
      FederationConfig config,
      boolean rewind,
      boolean takeOver,
      boolean allowLostRounds) {
    try {
      checkAndDefine(env, config, rewind, takeOver, allowLostRounds);
    } catch (RuntimeException | LinkageError e) {
      PluginException.throwIfCausedByPlugin(e);
      throw e;
    }
  }

  private static void checkAndDefine(
      StreamExecutionEnvironment env,
      FederationConfig config,
      boolean rewind,
      boolean takeOver,
      boolean allowLostRounds) {
    Properties client = config.kafka().clientProperties();
    Optional<String> unusable = LoginClasses.problem(client);
    if (unusable.isPresent()) {
      throw new SubmissionException(unusable.get() + ": " + LoginClasses.ADVICE);
    }
    TopicSnapshot head = TopicSnapshot.read(config.topics(), client);
    FederationPolicy policy = config.policy();
    try {
      policy.needsNd4j().ifPresent(Nd4jCheck::require);
      policy.requireFits(head.manifest());
      RoomForRound.require(config.topics(), client, roundBytes(config, head.manifest()));
      GroupLease lease = new GroupLease(config.topics(), client);
      Duration round = policy.round().maxDeadline().plus(HANDOVER);
      if (takeOver ? lease.takeOver(jobId(env), round) : lease.awaitFree(jobId(env))) {
        // Until its end the other job may have published something.
        head = TopicSnapshot.read(config.topics(), client);
      }
    } catch (IllegalArgumentException | IllegalStateException | FederationTakenException e) {
      throw new SubmissionException(e.getMessage(), e);
    }
    CheckInTerms.publish(policy, client);
    PluginUpload.addTo(env);
    new FederatedLearningJob(config, head, rewind, allowLostRounds).define(env);
  }

  /** The most that the updates of a round take, whatever stage it trains. */
  private static long roundBytes(FederationConfig config, ModelManifest manifest) {
    return config.cohort().size()
        * config.schedule().stages(manifest).stream()
            .mapToLong(stage ->
                UpdateSize.most(
                    manifest,
                    stage.trainBlocks(),
                    config.encoding(),
                    config.privacy().protection()))
            .max()
            .orElse(0);
  }

  /** Known where an application cluster with high availability runs this method. */
  private static Optional<String> jobId(StreamExecutionEnvironment env) {
    return env.getConfiguration().getOptional(PipelineOptionsInternal.PIPELINE_FIXED_JOB_ID);
  }
}
