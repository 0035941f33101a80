// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.invitation.LocalLogin;
import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.RoundReportReader;
import anabranch.job.Aggregators;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.job.kafka.CheckInTerms;
import anabranch.kafka.broker.LocalBrokerSettings;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.local.LocalFlinkSettings;
import anabranch.local.versions.VersionKeeper;
import anabranch.protocol.message.Announcement;
import anabranch.server.dashboard.Dashboard;
import anabranch.server.dashboard.ProgressReader;
import anabranch.server.runs.RunManager;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.jobs.EmbeddedJobs;
import anabranch.server.runs.store.RunStore;
import anabranch.udf.similarity.Nd4jCheck;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** {@code anabranch serve}. */
@Command(
    name = "serve",
    description = {
      "Host a persistent federation on this machine until Ctrl-C: Kafka, Flink, the"
          + " job and the dashboard.",
      "Writes a federation.yaml if there is no configuration.",
      "The broker listens on localhost:9092. To move it, change kafka.bootstrap-servers in that"
          + " file, or pass --set kafka.bootstrap-servers=localhost:PORT.",
      "Resumes after a restart or a crash. See docs/operations.md."
    })
final class ServeCommand implements Callable<Integer> {

  private static final Pattern LOCAL = Pattern.compile("localhost:(\\d+)");
  private static final Duration POLL = Duration.ofMillis(500);

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;
  @Mixin private PageOptions where;
  @Mixin private WebUiOptions webUi;

  @Option(
      names = "--state",
      paramLabel = "DIR",
      description = "Directory for topics and checkpoints (default: runs/FEDERATION).")
  private Path state;

  @Mixin private AddressOptions address;
  @Mixin private ServeStart how;

  @Mixin private MaxRunsOption maxRuns;

  /** Null until the job is submitted. */
  private ServeCheckpoints job;

  @Override
  public Integer call() throws Exception {
    // The federation that is published directly has slots of its own.
    int slotsPerJob = Aggregators.slotsPerJob();
    int slots = (1 + maxRuns.value()) * slotsPerJob;
    FederationConfig given = options.loadOrCreate(state, spec.commandLine().getOut());
    if (!how.withoutJob()) {
      given.policy().needsNd4j().ifPresent(Nd4jCheck::require);
    }
    Matcher broker = LOCAL.matcher(given.kafka().bootstrapServers());
    if (!broker.matches()) {
      throw new ParameterException(
          spec.commandLine(),
          "serve runs its own broker: add --set kafka.bootstrap-servers=localhost:9092");
    }
    ServeFolder folder =
        new ServeFolder(
            (state == null ? Path.of("runs", given.federation()) : state).toAbsolutePath());
    folder.requireReadable();
    int port = Integer.parseInt(broker.group(1));
    int webPort =
        webUi.availablePort(
            where.port(), port, address.resolve(port).map(to -> to.bind().port()).orElse(port));
    ServeSecurity security = new ServeSecurity(folder, port, address);
    LocalLogin login = security.login();
    FederationConfig config =
        ServeDefaults.apply(folder.defaults(), defaults -> options.reloadWith(defaults, login));
    PrintWriter out = spec.commandLine().getOut();
    new EncodedCheckpoints(folder).adopt(out);
    JobStart start = how.resolve(folder.flink());
    folder.checkConvergence(config, options.source(), out);
    folder.createIfNew();
    FatalFailureFilter.install();
    folder.restrict(out);
    security.prepare();
    StopSignal stop = StopSignal.interruptCurrentThread();
    Runnable cancelDiskReport =
        ServeCheckpoints.diskOf(folder.flink())
            .reportAtExit(reason -> System.err.println("anabranch: " + reason));
    try (security;
        LocalFederation federation =
            LocalFederation.of(servers -> config)
                .withoutModel()
                .broker(security.broker(LocalBrokerSettings.keptIn(folder.broker()).withPort(port)))
                .flink(
                    security.flink(
                        LocalFlinkSettings.keptIn(folder.flink())
                            .withWebPort(webPort)
                            .withTaskManagers(1, slots)
                            .withProperties(
                                Map.of(Aggregators.SLOTS.key(), Integer.toString(slotsPerJob)))))
                .prepare()) {
      out.printf("state    %s%nbroker   %s%n", folder.path(), broker.group());
      if (!how.withoutJob()) {
        // Sites check in before the job has started, and the operator may publish a model as soon
        // as the invitation exists.
        CheckInTerms.publish(
            federation.config().policy(), federation.config().kafka().clientProperties());
      }
      security.started(config, out);
      config
          .checkpoint()
          .directory()
          .ifPresent(directory ->
              out.printf(
                  "warning  serve does not resume from checkpoint.dir (%s) by itself:"
                      + " remove the key, or pass --from-checkpoint%n",
                  directory));
      Dashboard page = where.open(config, out);
      try (page) {
        page.checkpointsIn(folder.flink());
        if (how.withoutJob()) {
          out.println("job      not started (--without-job)");
          Thread.sleep(Long.MAX_VALUE);
        }
        StaleFiles.delete(folder.flink());
        page.addOperatorRoute(ServedInvite.ROUTE, ServedInvite::answer);
        RunManager runs =
            RunManager.start(folder.path(), runHost(federation, folder, login), page, out);
        try (runs) {
          follow(federation, folder, start, out);
        }
      }
    } catch (Exception e) {
      if (!stop.caught()) {
        throw e;
      }
    } finally {
      Thread.interrupted();
      finish();
      cancelDiskReport.run();
    }
    return stop.exitCode();
  }

  private RunHost runHost(LocalFederation federation, ServeFolder folder, LocalLogin login)
      throws ConfigException {
    Map<String, String> settings = new HashMap<>(options.given(Optional.of(login)));
    // Each partition delays the start of a run, and one subtask reads them all here.
    settings.putIfAbsent("kafka.partitions.updates", "1");
    settings.putIfAbsent("kafka.partitions.model", "1");
    return new RunHost(
        settings,
        federation.connection(),
        /* hasLogins= */ true,
        List.of(),
        new EmbeddedJobs(federation, spec.commandLine().getOut()),
        folder.path().resolve(RunStore.NAME).resolve("job.key"),
        maxRuns.value(),
        ImplementationVersion.release());
  }

  /** A full disk here must not hide why the job has ended. */
  private void finish() {
    try {
      if (job != null) {
        job.finish();
      }
    } catch (IOException e) {
      spec.commandLine().getErr().println("anabranch: cannot finalize the checkpoints: " + e);
    }
  }

  private void follow(
      LocalFederation federation, ServeFolder folder, JobStart start, PrintWriter out)
      throws Exception {
    VersionKeeper keeper = null;
    KafkaConnection parked = federation.connection().parked();
    try (AnnouncementReader plans = new AnnouncementReader(parked, federation.config().topics());
        RoundReportReader reports = new RoundReportReader(parked, federation.config().topics());
        Participation participation = new Participation(parked, federation.config().topics());
        ProgressReader progress = new ProgressReader(parked, federation.config().topics())) {
      ServeTerminal.skipEarlier(reports);
      List<Announcement> news = plans.poll(Duration.ZERO);
      if (news.isEmpty()) {
        out.println(
            "ready    for submitted runs, or for a model from 'anabranch model init' or anabranch.publish");
      }
      while (news.isEmpty()) {
        news = next(plans);
      }
      int incarnation = news.get(news.size() - 1).incarnation();
      keeper =
          VersionKeeper.start(
              federation.connection(),
              federation.config(),
              text -> out.printf("warning  %s%n", text));
      job = new ServeCheckpoints(federation, folder.flink(), start, how.replacesCheckpoints(), out);
      job.submit();
      out.printf(
          "web UI   %s%nclients  add one with 'anabranch invite NAME'%n", federation.webUi());
      ServeTerminal terminal = new ServeTerminal(out, federation.config().cohort().minAvailable());
      while (true) {
        terminal.show(news, plans.takeNotices());
        terminal.explain(reports);
        participation.printAtEnd(news, out);
        progress.poll(Duration.ZERO, (newest, time) -> terminal.take(newest));
        terminal.showProgress();
        if (news.stream().anyMatch(each -> each.incarnation() > incarnation)) {
          job.announced();
        }
        job.requireHealth();
        if (job.hasCheckpoint()) {
          folder.mark();
        }
        news = next(plans);
      }
    } finally {
      if (keeper != null) {
        keeper.close();
      }
    }
  }

  /** An interrupt is to come while it sleeps, and not inside Kafka's client. */
  private static List<Announcement> next(AnnouncementReader plans) throws InterruptedException {
    Thread.sleep(POLL.toMillis());
    return plans.poll(Duration.ZERO);
  }
}
