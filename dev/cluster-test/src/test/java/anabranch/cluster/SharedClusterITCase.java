// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import static anabranch.job.testkit.ReleasedFederation.SETTINGS;
import static anabranch.job.testkit.ReleasedFederation.digests;
import static anabranch.job.testkit.ReleasedFederation.send;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.topic.AnnouncementReader;
import anabranch.job.FlinkPaths;
import anabranch.job.testkit.Await;
import anabranch.job.testkit.TopicDump;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Plan;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * The job jar on clusters that have another Kafka connector in {@code lib/}. The savepoints were
 * taken in round 3 of 4 by releases whose connector was not relocated.
 */
@Tag("full")
class SharedClusterITCase {

  private static final Path RELEASES =
      Repository.ROOT.resolve("dev/job-test/src/test/resources/releases");
  private static final Path FIRST = RELEASES.resolve("42278f1d");

  @TempDir Path directory;

  @Test
  void releasedSavepointsContinueBesideTheSqlConnector() throws Exception {
    try (FlinkCluster cluster = start(Repository.SQL_CONNECTOR, Map.of())) {
      for (String release : List.of("42278f1d", "ec888653", "ce4a6585")) {
        try (StoredRun run = new StoredRun()) {
          String job = run.submitTo(cluster, savepointOf(release));
          run.finishRound3();
          run.finishRound4();
          cluster.rest().requireNoFailure(job);
          cluster.rest().cancel(job);
          if (release.equals("ce4a6585")) {
            OperatorCommand doctor = OperatorCommand.doctor(directory, cluster, run.arguments());
            assertThat(doctor.line("classes")).startsWith("ok");
            assertThat(doctor.line("flink")).startsWith("ok");
          }
        }
      }
    }
  }

  @Test
  void stateMovesBetweenTheEmbeddedJobAndTheJarBesideAnOlderConnector() throws Exception {
    try (FlinkCluster cluster = start(Repository.OLDER_CONNECTOR, Map.of());
        StoredRun run = new StoredRun()) {
      run.federation.submit(JobStart.PLAIN.from(savepointOf("42278f1d")));
      run.finishRound3();
      String embedded = run.federation.stopWithSavepoint();

      String job = run.submitTo(cluster, embedded);
      send(run.federation, run.planOf(4), 0, 0, 1, 2);
      Await.until(
          "the jar has counted an update",
          Duration.ofMinutes(3),
          () -> cluster.rest().coordinator(job, "updatesComplete").orElse(0) == 1);
      cluster.rest().requireNoFailure(job);

      run.federation.submit(JobStart.PLAIN.from(cluster.stop(job)));
      run.finishRound4(1, 2);
      assertThat(run.federation.restarts()).isZero();
      assertThat(OperatorCommand.doctor(directory, cluster, run.arguments()).line("classes"))
          .startsWith("ok");
    }
  }

  @Test
  void doctorNamesTheKafkaClientThatReplacesTheJobs() throws Exception {
    Map<String, String> parentFirst = Map.of("classloader.resolve-order", "parent-first");
    try (FlinkCluster cluster = start(Repository.OLDER_CONNECTOR, parentFirst);
        StoredRun run = new StoredRun()) {
      OperatorCommand doctor = OperatorCommand.doctor(directory, cluster, run.arguments());

      assertThat(doctor.status()).as(doctor.output()).isEqualTo(1);
      assertThat(doctor.line("classes"))
          .startsWith("FAILED")
          .containsPattern("the Kafka client is loaded from \\S+/kafka-clients.jar")
          .contains("on JobManager", ", TaskManager", "classloader.resolve-order")
          .doesNotContain("the Kafka connector");
    }
  }

  private FlinkCluster start(List<Path> libraries, Map<String, String> settings) throws Exception {
    return FlinkCluster.start(directory.resolve("flink"), 1, settings, libraries, Map.of());
  }

  private static String savepointOf(String release) {
    return FlinkPaths.of(RELEASES.resolve(release).resolve("savepoint"));
  }

  /** A broker of its own, with the topics as they were when the savepoints were taken. */
  private static final class StoredRun implements AutoCloseable {

    private final LocalFederation federation;
    private final AnnouncementReader plans;
    private Announcement newest;

    StoredRun() throws Exception {
      federation = LocalFederation.of(SETTINGS).withoutModel().prepare();
      TopicDump.replay(FIRST.resolve("topics.txt"), federation.connection());
      plans = new AnnouncementReader(federation.connection(), federation.config().topics());
    }

    List<String> arguments() {
      String brokers = "kafka.bootstrap-servers=" + federation.connection().bootstrapServers();
      return Stream.concat(Stream.of(SETTINGS), Stream.of(brokers))
          .map(setting -> "--set=" + setting)
          .toList();
    }

    String submitTo(FlinkCluster cluster, String savepoint) throws Exception {
      cluster.awaitTaskManagers();
      String job = cluster.run(List.of("--fromSavepoint", savepoint), arguments());
      cluster.rest().awaitRunning(job);
      return job;
    }

    Plan planOf(int round) throws Exception {
      return await(news -> news.plan() != null && news.plan().round() == round).plan();
    }

    /** The savepoints hold all of client 0's update and the first part of client 1's. */
    void finishRound3() throws Exception {
      Plan open = planOf(3);
      send(federation, open, 1, 1, 2);
      send(federation, open, 2, 0, 1, 2);
      planOf(4);
    }

    void finishRound4() throws Exception {
      finishRound4(0, 1, 2);
    }

    void finishRound4(int... clients) throws Exception {
      Plan last = planOf(4);
      for (int client : clients) {
        send(federation, last, client, 0, 1, 2);
      }
      Announcement end = await(news -> news.state() == Announcement.State.FINISHED);
      assertThat(digests(end)).isEqualTo(Files.readAllLines(FIRST.resolve("digests.txt")));
      assertThat(end.incarnation()).isEqualTo(1);
    }

    private Announcement await(Predicate<Announcement> wanted) throws Exception {
      Await.until(
          () -> "an announcement after " + newest,
          Duration.ofMinutes(3),
          () -> {
            plans.poll(Duration.ZERO).forEach(news -> newest = news);
            return newest != null && wanted.test(newest);
          });
      return newest;
    }

    @Override
    public void close() {
      plans.close();
      federation.close();
    }
  }
}
