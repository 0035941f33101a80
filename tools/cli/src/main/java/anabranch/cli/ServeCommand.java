// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.topic.AnnouncementReader;
import anabranch.job.Main;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.broker.LocalBrokerSettings;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.local.LocalFlinkSettings;
import anabranch.protocol.message.Announcement;
import anabranch.quickstart.page.FederationPage;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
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
      "Runs a lasting federation on this machine, until Ctrl-C: broker, Flink, the job and its page.",
      "Started again, after a crash too, it goes on where it stood. See docs/operations.md."
    })
final class ServeCommand implements Callable<Integer> {

  private static final Pattern LOCAL = Pattern.compile("localhost:(\\d+)");
  private static final Duration POLL = Duration.ofMillis(500);

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;
  @Mixin private PageOptions where;

  @Option(
      names = "--state",
      paramLabel = "DIR",
      description = "of topics and checkpoints (default: runs/ and the federation's name)")
  private Path state;

  @Option(names = "--allow-lost-rounds", description = Main.ALLOW_LOST_ROUNDS)
  private boolean allowLostRounds;

  @Override
  public Integer call() throws Exception {
    FederationConfig config = options.load();
    Matcher broker = LOCAL.matcher(config.kafka().bootstrapServers());
    if (!broker.matches()) {
      throw new ParameterException(
          spec.commandLine(),
          "serve brings its own broker: add --set kafka.bootstrap-servers=localhost:9092");
    }
    Path folder = (state == null ? Path.of("runs", config.federation()) : state).toAbsolutePath();
    PrintWriter out = spec.commandLine().getOut();
    StopSignal stop = StopSignal.interruptCurrentThread();
    try (LocalFederation federation =
        LocalFederation.of(servers -> config)
            .withoutModel()
            .broker(
                LocalBrokerSettings.keptIn(folder.resolve("broker"))
                    .withPort(Integer.parseInt(broker.group(1))))
            .flink(LocalFlinkSettings.keptIn(folder.resolve("flink")))
            .prepare()) {
      out.printf("state    %s%nbroker   %s%n", folder, broker.group());
      FederationPage page = where.open(config, out);
      try (page) {
        follow(federation, folder.resolve("flink"), out);
      }
    } catch (Exception e) {
      if (!stop.caught()) {
        throw e;
      }
    } finally {
      Thread.interrupted();
    }
    return stop.exitCode();
  }

  private void follow(LocalFederation federation, Path flink, PrintWriter out) throws Exception {
    try (AnnouncementReader plans =
        new AnnouncementReader(federation.connection(), federation.config().topics())) {
      List<Announcement> news = plans.poll(Duration.ZERO);
      if (news.isEmpty()) {
        out.println(
            "waiting  for a model: './anabranch model init', or anabranch.publish in Python");
      }
      while (news.isEmpty()) {
        news = next(plans);
      }
      JobStart start = allowLostRounds ? JobStart.PLAIN.allowingLostRounds() : JobStart.PLAIN;
      ServeCheckpoints job = new ServeCheckpoints(federation, flink, start, out);
      job.submit();
      out.printf("web UI   %s%nclients  come by './anabranch invite NAME'%n", federation.webUi());
      ServeTerminal terminal = new ServeTerminal(out);
      while (true) {
        terminal.show(news, plans.takeNotices());
        job.requireHealth();
        news = next(plans);
      }
    }
  }

  /** An interrupt is to come while it sleeps, and not inside Kafka's client. */
  private static List<Announcement> next(AnnouncementReader plans) throws InterruptedException {
    Thread.sleep(POLL.toMillis());
    return plans.poll(Duration.ZERO);
  }
}
