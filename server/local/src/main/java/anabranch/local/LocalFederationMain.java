// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.job.config.ConfigException;
import anabranch.job.config.ConfigWarnings;
import anabranch.job.config.ConvergenceCheck;
import anabranch.job.config.FederationConfig;
import anabranch.local.versions.VersionKeeper;
import anabranch.protocol.Topics;
import anabranch.udf.choice.Plugins;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.apache.flink.util.FileUtils;
import org.apache.flink.util.FlinkException;
import org.apache.kafka.common.utils.Exit;
import org.slf4j.LoggerFactory;

/**
 * A local federation as a program, for clients in other languages: {@code anabranch.simulate} of
 * the Python package starts it. Its arguments are settings of the form {@code key=value}. It says
 * on standard output how far it is:
 *
 * <pre>
 * warning TEXT               settings that can make training diverge
 * encoding TEXT              what encoding.preset=auto has chosen
 * preset NAME                of the updates, and then of the downlink
 * floor NAME VALUE           an argument of the sites' PrivacyFloor
 * ring VERSIONS              model.ring
 * publish FEDERATION         where the plain model goes; it is encrypted from there if necessary
 * reusable                   this release understands the line "end"
 * broker localhost:PORT      the topics are there: now the model is published, then a line comes in
 * job http://localhost:PORT  the job runs, and this is Flink's web UI
 * ended                      the job, topics and keys are gone, after the line "end" came in
 * invalid                    the settings are the cause of the failure that follows
 * failed REASON              the end
 * </pre>
 *
 * <p>{@code --keys=FOLDER} names the user's key files, and {@code --sites=N} the number of sites.
 * {@code --shapes=TEXT} describes the model for {@code encoding.preset=auto}. {@code
 * --folder=FOLDER} is deleted when the JVM exits.
 *
 * <p>After {@code ended}, a line with URL-encoded arguments, separated by spaces, starts another
 * federation on the same broker and Flink cluster. It needs a new name, and cannot load plug-ins.
 *
 * <p>It stops at a termination signal or at the end of its standard input, so it never outlives the
 * process that started it.
 */
final class LocalFederationMain {

  private static final long LOOK_MILLIS = 500;
  private static final String KEYS = "--keys=";
  private static final String SITES = "--sites=";
  private static final String SHAPES = "--shapes=";
  private static final String FOLDER = "--folder=";
  private static final String END = "end";
  private static final int DELETE_ATTEMPTS = 5;
  private static final int MANY = Integer.MAX_VALUE;

  private static final DiskSpace DISK =
      new DiskSpace(
          Path.of(System.getProperty("java.io.tmpdir")),
          "Free some space, and run the simulation again");

  private LocalFederationMain() {}

  public static void main(String[] arguments) {
    values(arguments, FOLDER)
        .findFirst()
        .map(Path::of)
        .ifPresent(LocalFederationMain::deleteAtExit);
    Input input = new Input(System.in);
    Runnable cancelDiskReport = DISK.reportAtExit(reason -> say("failed " + reason));
    try (SimulationCluster cluster = new SimulationCluster()) {
      serve(cluster, loadPlugins(arguments), input);
    } catch (IOException | RuntimeException e) {
      fail(e);
    }
    cancelDiskReport.run();
    // Threads of Flink and Kafka would keep this JVM.
    System.exit(0);
  }

  /** Runs federations until one fails or the input ends. */
  private static void serve(SimulationCluster cluster, String[] first, Input input) {
    try {
      String[] arguments = first;
      while (run(cluster, arguments, input)) {
        cluster.clear();
        say("ended");
        Optional<String> next = input.next();
        if (next.isEmpty()) {
          return;
        }
        arguments =
            Stream.of(next.get().split(" "))
                .map(each -> URLDecoder.decode(each, StandardCharsets.UTF_8))
                .toArray(String[]::new);
      }
    } catch (Exception e) {
      fail(e);
    }
  }

  /** Returns whether the federation was ended by {@link #END}, so that another may follow. */
  private static boolean run(SimulationCluster cluster, String[] arguments, Input input)
      throws Exception {
    try (SimulationKeys keys = keys(arguments);
        LocalFederation federation = prepare(cluster, keys, arguments)) {
      FederationConfig config = federation.config();
      ConvergenceCheck.requireTrainable(config, "settings");
      ConfigWarnings.atStartup(config).forEach(warning -> say("warning " + warning));
      ConfigWarnings.ofStopMetric(config).ifPresent(warning -> say("warning " + warning));
      keys.floor(config).forEach((name, value) -> say("floor " + name + " " + value));
      say("preset " + config.encoding().preset());
      say("preset " + config.publicSettings().get("downlink.preset"));
      say("ring " + config.modelRing());
      Topics topics = keys.encrypts() ? federation.createPlainTopics() : config.topics();
      cluster.awaitLeaders(config, topics);
      say("publish " + topics.federation());
      say("reusable");
      say("broker " + federation.connection().bootstrapServers());
      if (input.next().isEmpty()) {
        return false;
      }
      if (keys.encrypts()) {
        federation.publishEncrypted(topics, keys.local().modelKey());
      }
      VersionKeeper keeper =
          VersionKeeper.startForBest(
              federation.connection(),
              config,
              true,
              LoggerFactory.getLogger(VersionKeeper.class)::warn);
      try (keeper;
          LocalFederation job = cluster.submit(config)) {
        say("job " + job.webUi());
        if (!follow(job, input)) {
          return false;
        }
        // Unlike closing, this fails if the job does not stop. It must not outlive its simulation.
        job.cancel();
        return true;
      }
    }
  }

  private static void fail(Exception e) {
    String reason = e.getMessage() == null ? e.toString() : e.getMessage();
    if (e instanceof FlinkException || e instanceof ExecutionException) {
      reason = JobFailures.reason(e);
    }
    if (e instanceof ConfigException) {
      say("invalid");
    }
    say("failed " + reason.replace('\n', ' '));
  }

  /** A parent that was killed cannot delete the folder. */
  private static void deleteAtExit(Path folder) {
    Runnable delete =
        () -> {
          // A running broker halts the JVM when its files vanish, which would stop the deletion.
          Exit.setHaltProcedure((code, message) -> {
            while (true) {
              LockSupport.park();
            }
          });
          for (int attempt = 0; attempt < DELETE_ATTEMPTS && Files.exists(folder); attempt++) {
            FileUtils.deleteDirectoryQuietly(folder.toFile());
          }
        };
    Runtime.getRuntime().addShutdownHook(new Thread(delete, "delete-folder"));
  }

  private static SimulationKeys keys(String[] arguments) throws IOException {
    Path given = values(arguments, KEYS).findFirst().map(Path::of).orElse(null);
    return SimulationKeys.of(
        Stream.of(arguments).filter(each -> !each.startsWith("--")).toList(),
        given,
        sites(arguments));
  }

  private static int sites(String[] arguments) {
    return values(arguments, SITES).findFirst().map(Integer::valueOf).orElse(MANY);
  }

  private static Stream<String> values(String[] arguments, String option) {
    return Stream.of(arguments)
        .filter(argument -> argument.startsWith(option))
        .map(argument -> argument.substring(option.length()));
  }

  private static LocalFederation prepare(
      SimulationCluster cluster, SimulationKeys keys, String[] arguments)
      throws ConfigException, IOException {
    DISK.require();
    DISK.reportBeforeHalt(reason -> say("failed " + reason));
    List<String> chosen =
        SimulatedEncoding.resolve(
            keys.local().settings(),
            values(arguments, SHAPES).findFirst().orElse(""),
            sites(arguments),
            explanation -> say("encoding " + explanation));
    // The last setting of a key counts, so the user's own wins.
    Stream<String> settings = Stream.concat(Stream.of("kafka.keep-updates=false"), chosen.stream());
    return cluster.prepare(LocalFederation.of(settings.toArray(String[]::new)).keys(keys.local()));
  }

  /** Loads the jar of each {@code --plugin=JAR} and returns the other arguments. */
  private static String[] loadPlugins(String[] arguments) {
    String option = "--plugin=";
    Plugins.install(
        Stream.of(arguments)
            .filter(argument -> argument.startsWith(option))
            .map(argument -> Path.of(argument.substring(option.length())))
            .toList());
    return Stream.of(arguments).filter(each -> !each.startsWith(option)).toArray(String[]::new);
  }

  private static void say(String line) {
    System.out.println(line);
    System.out.flush();
  }

  /** Looks after the job. Returns true at {@link #END}, and false at the end of the input. */
  private static boolean follow(LocalFederation federation, Input input) throws Exception {
    RestartWatch restarts = new RestartWatch(federation);
    while (true) {
      DISK.reserveCheckpoint(federation.checkpointBytes());
      DISK.require();
      federation.requireHealth();
      restarts.requireProgress();
      if (input.await(LOOK_MILLIS)) {
        Optional<String> line = input.next();
        if (line.isEmpty() || line.get().equals(END)) {
          return line.isPresent();
        }
      }
    }
  }

  /** Lines for which one can wait with a timeout. */
  private static final class Input {

    private final BufferedReader reader;
    private CompletableFuture<Optional<String>> line;

    Input(InputStream stream) {
      reader = new BufferedReader(new InputStreamReader(stream, StandardCharsets.UTF_8));
      readAhead();
    }

    /** Returns whether {@link #next} would return at once. */
    boolean await(long millis) throws InterruptedException, ExecutionException {
      try {
        line.get(millis, TimeUnit.MILLISECONDS);
        return true;
      } catch (TimeoutException e) {
        return false;
      }
    }

    /** Waits for a line; empty at the end of the input. */
    Optional<String> next() {
      Optional<String> next = line.join();
      if (next.isPresent()) {
        readAhead();
      }
      return next;
    }

    private void readAhead() {
      line = CompletableFuture.supplyAsync(this::read, task -> new Thread(task, "input").start());
    }

    private Optional<String> read() {
      try {
        return Optional.ofNullable(reader.readLine());
      } catch (IOException e) {
        return Optional.empty();
      }
    }
  }
}
