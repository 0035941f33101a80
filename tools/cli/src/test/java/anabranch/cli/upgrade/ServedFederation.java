// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.upgrade;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.invitation.Invitation;
import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.CompactedTopic;
import anabranch.client.topic.KafkaConnection;
import anabranch.kafka.broker.FreePort;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Announcement;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;

/** A federation under {@code anabranch serve}, with the server and each site in its own process. */
final class ServedFederation implements AutoCloseable {

  static final int ROUNDS = 5;
  static final Map<String, Integer> SAMPLES =
      Map.of("java-a", 37, "java-b", 5000, "python-a", 211, "python-b", 1000);

  private static final String SERVER = "server";
  private static final Topics TOPICS = new Topics("rolling");
  private static final Duration PATIENCE = Duration.ofMinutes(3);
  private static final String CONFIG =
      """
      federation: rolling
      kafka.bootstrap-servers: %s
      auth: signed
      checkpoint.interval: 300ms
      cohort.size: 4
      cohort.min-available: 4
      round.quorum: 4
      round.limit: %d
      round.deadline: 30min
      round.max-weight-ratio: 1000000000
      aggregation.clipping: none
      aggregation.optimizer: adam
      """;

  private final Path folder;
  private KafkaConnection connection = new KafkaConnection("localhost:" + FreePort.find());
  private final Map<String, Process> processes = new LinkedHashMap<>();

  ServedFederation(Path folder) throws IOException {
    this.folder = Files.createDirectories(folder);
    Files.writeString(
        folder.resolve("federation.yaml"), CONFIG.formatted(connection.bootstrapServers(), ROUNDS));
  }

  /** Starts the server, publishes the model and invites the sites, all with one release. */
  void create(Release release) throws Exception {
    serve(release);
    awaitOutput(SERVER, "for a model");
    Path log = folder.resolve("setup.log");
    Release.run(
        release.pythonSite("publish", List.of(connection.bootstrapServers(), TOPICS.federation())),
        log);
    for (String site : SAMPLES.keySet()) {
      Release.run(command(release, "invite", site, "--output=" + file(site, "invite")), log);
    }
  }

  private void serve(Release release) throws IOException {
    start(SERVER, command(release, "serve", "--port=0", "--state=" + file(SERVER, "state")));
  }

  /** Returns once the new server has created the logins that the old invitations lack. */
  void upgradeServer(Release release) throws Exception {
    Process server = processes.remove(SERVER);
    server.destroy();
    server.waitFor();
    serve(release);
    awaitOutput(SERVER, "enrolled without a login");
    Path operator = file(SERVER, "state").resolve("operator.invite");
    connection = Invitation.read(operator).settings().connection();
  }

  /** Starts a site on its state directory, after killing the process that ran it before. */
  void startSite(String site, Release release) throws Exception {
    if (processes.containsKey(site)) {
      processes.get(site).destroyForcibly().waitFor();
    }
    List<String> arguments =
        Stream.of(file(site, "invite"), file(site, "state"), SAMPLES.get(site), file(site, "gate"))
            .map(Object::toString)
            .toList();
    if (site.startsWith("java")) {
      start(site, release.javaSite(arguments));
    } else {
      start(site, release.pythonSite("join", arguments));
      awaitOutput(site, "running " + release.pythonSources());
    }
  }

  /** Keeps a site from finishing round 3 until it is {@link #release released}. */
  void hold(String site) throws IOException {
    Files.createFile(file(site, "gate"));
  }

  void release(String site) throws IOException {
    Files.delete(file(site, "gate"));
  }

  void awaitOutput(String name, String text) throws Exception {
    await(name + " to print " + text, () -> output(name).contains(text));
  }

  void awaitUpdate(String site, long round) throws Exception {
    await(
        "the update of " + site,
        () -> {
          byte[] newest =
              CompactedTopic.read(connection, TOPICS.updates(), record -> record.value()).get(site);
          return newest != null && Records.decodeClientUpdate(newest).round() == round;
        });
  }

  /** Waits for the last round, and returns the digests of the final model's blocks. */
  List<String> finalDigests() throws Exception {
    awaitOutput(SERVER, "finished");
    try (AnnouncementReader plans = new AnnouncementReader(connection, TOPICS)) {
      Announcement last = plans.poll(Duration.ZERO).get(0);
      assertThat(last.state()).isEqualTo(Announcement.State.FINISHED);
      assertThat(last.modelVersion()).as("completed rounds").isEqualTo(ROUNDS);
      assertThat(last.incarnation()).as("the job never lost its state").isEqualTo(1);
      return last.blocks().stream().map(block -> block.digest().toHex()).toList();
    }
  }

  /** What the newest process of this name has printed. */
  String output(String name) throws IOException {
    return Files.readString(file(name, "log"));
  }

  private void await(String what, Callable<Boolean> condition) throws Exception {
    long deadline = System.nanoTime() + PATIENCE.toNanos();
    while (!condition.call()) {
      for (Map.Entry<String, Process> entry : processes.entrySet()) {
        Process process = entry.getValue();
        assertThat(process.isAlive() || process.exitValue() == 0)
            .as("%s failed:%n%s", entry.getKey(), output(entry.getKey()))
            .isTrue();
      }
      assertThat(output(SERVER)).as("the job must not fail").doesNotContain("to FAILED");
      assertThat(deadline - System.nanoTime())
          .as("waiting for %s in %s", what, folder)
          .isPositive();
      Thread.sleep(200);
    }
  }

  private ProcessBuilder command(Release release, String... words) {
    return release.anabranch(
        Stream.concat(Stream.of(words), Stream.of("--config=" + file("federation", "yaml")))
            .toList());
  }

  private void start(String name, ProcessBuilder command) throws IOException {
    command.directory(folder.toFile()).redirectErrorStream(true);
    processes.put(name, command.redirectOutput(file(name, "log").toFile()).start());
  }

  private Path file(String name, String suffix) {
    return folder.resolve(name + "." + suffix);
  }

  @Override
  public void close() {
    processes.values().forEach(process -> process.destroyForcibly().onExit().join());
  }
}
