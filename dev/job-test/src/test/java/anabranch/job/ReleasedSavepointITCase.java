// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import static anabranch.job.testkit.ReleasedFederation.SAMPLES;
import static anabranch.job.testkit.ReleasedFederation.SETTINGS;
import static anabranch.job.testkit.ReleasedFederation.digests;
import static anabranch.job.testkit.ReleasedFederation.send;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.topic.AnnouncementReader;
import anabranch.job.testkit.Await;
import anabranch.job.testkit.TopicDump;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.local.LocalFlinkSettings;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockGrid;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.TrainingSettings;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * A savepoint that release 42278f1d took in the middle of round 3 of 4, with Adam on the server.
 */
class ReleasedSavepointITCase {
  static final Path FIXTURES = Path.of("src/test/resources/releases/42278f1d").toAbsolutePath();

  /** Marks the plans of the adaptive grid. */
  private static final Set<String> ADAPTIVE =
      PlanExtras.withAdaptiveGrid(new TrainingSettings(1, 1, 1, 0, 0, Map.of()), 1)
          .extra()
          .keySet();

  private Announcement newest;
  private String savepoint;
  private final Map<String, Integer> parallelism = new HashMap<>();

  @Test
  @Tag("slow")
  void savepointWithChecksumsAndSectionsContinuesToTheSameModel() throws Exception {
    // On a broker of its own, because the topics are restored at their original offsets.
    finishFrom(
        FIXTURES.resolveSibling("ec888653").resolve("savepoint"), LocalFederation.of(SETTINGS));
  }

  @Test
  @Tag("full")
  void reactiveModeRestoresTheSavepointAndScalesAllButTheSingleWriters() throws Exception {
    LocalFlinkSettings reactive =
        LocalFlinkSettings.temporary()
            .withTaskManagers(1, 3)
            .withProperties(Map.of("scheduler-mode", "reactive"));

    finishFrom(FIXTURES.resolve("savepoint"), LocalFederation.of(SETTINGS).flink(reactive));

    assertThat(parallelism)
        .containsEntry("Source: updates -> validate updates", 3)
        .containsEntry("aggregate blocks", 3)
        .containsEntry("coordinate round windows", 1)
        .containsEntry("seal versions", 1)
        .containsEntry("request checkpoints -> publish: Writer -> publish: Committer", 1);
  }

  private void finishFrom(Path stored, LocalFederation.Builder builder) throws Exception {
    try (LocalFederation federation = builder.withoutModel().prepare()) {
      TopicDump.replay(FIXTURES.resolve("topics.txt"), federation.connection());
      try (AnnouncementReader plans =
          new AnnouncementReader(federation.connection(), federation.config().topics())) {
        Plan open =
            await(federation, plans, news -> news.plan() != null && news.plan().round() == 3)
                .plan();

        federation.submit(JobStart.PLAIN.from(FlinkPaths.of(stored)));
        // The savepoint holds all of client 0's update and the first part of client 1's.
        send(federation, open, 1, 1, 2);
        send(federation, open, 2, 0, 1, 2);
        Plan last =
            await(
                    federation,
                    plans,
                    news -> news.receipts() != null && news.receipts().round() >= 3)
                .plan();
        assertThat(newest.receipts().outcome()).as("the restored round").hasToString("COMPLETED");
        for (int client = 0; client < SAMPLES.size(); client++) {
          send(federation, last, client, 0, 1, 2);
        }
        await(federation, plans, news -> news.state() == Announcement.State.FINISHED);
      }

      assertThat(digests(newest)).isEqualTo(Files.readAllLines(FIXTURES.resolve("digests.txt")));
      assertThat(newest.incarnation()).isEqualTo(1);
      assertThat(federation.restarts()).isZero();
      federation
          .execution()
          .getAllVertices()
          .values()
          .forEach(vertex -> parallelism.put(vertex.getName(), vertex.getParallelism()));
      savepoint = federation.stopWithSavepoint();
    }
  }

  @Test
  void openRoundAndOptimizerContinueToTheModelOfAnUninterruptedRun() throws Exception {
    finishFrom(FIXTURES.resolve("savepoint"), LocalFederation.of(SETTINGS).shared());

    // This release wrote these savepoints, so only their state tells which grid the run began with.
    Plan kept = nextRound(5, "round.max-samples=1000000", "model.max-exponent.parameters=16");
    assertThat(kept.training().extra().keySet()).doesNotContainAnyElementsOf(ADAPTIVE);
    assertThat(kept.maxSamples()).isEqualTo(1_000_000);
    assertThat(kept.grids()).extracting(BlockGrid::maxExponent).contains(16);
    assertThat(nextRound(6, "aggregation.grid=adaptive").training().extra().keySet())
        .containsAll(ADAPTIVE);
  }

  /** Restores the newest savepoint with further settings, runs one round and saves again. */
  private Plan nextRound(long round, String... more) throws Exception {
    List<String> settings = new ArrayList<>(List.of(SETTINGS));
    settings.addAll(List.of(more));
    settings.add("round.limit=" + round);
    try (LocalFederation federation =
            LocalFederation.of(settings.toArray(String[]::new)).shared().prepare();
        AnnouncementReader plans =
            new AnnouncementReader(federation.connection(), federation.config().topics())) {
      federation.submit(JobStart.PLAIN.from(savepoint));
      Plan plan = await(federation, plans, news -> news.plan() != null).plan();
      for (int client = 0; client < SAMPLES.size(); client++) {
        send(federation, plan, client, 0, 1, 2);
      }
      await(federation, plans, news -> news.state() == Announcement.State.FINISHED);
      savepoint = federation.stopWithSavepoint();
      return plan;
    }
  }

  Announcement await(
      LocalFederation federation, AnnouncementReader plans, Predicate<Announcement> wanted)
      throws Exception {
    Await.until(
        () -> "an announcement after " + newest,
        Duration.ofMinutes(2),
        () -> {
          if (federation.job() != null) {
            federation.requireHealth();
          }
          plans.poll(Duration.ZERO).forEach(news -> newest = news);
          return newest != null && wanted.test(newest);
        });
    return newest;
  }
}
