// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.round.Participant;
import anabranch.client.round.ParticipantListener;
import anabranch.client.round.ParticipantSettings;
import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.RoundReportReader;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.job.testkit.Await;
import anabranch.job.testkit.RecordedModel;
import anabranch.local.LocalFederation;
import anabranch.protocol.message.Contribution;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.RoundReport;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Rounds that do not wait for everybody, with a client that takes as long as several of them. */
@Tag("full")
class SlowClientITCase {

  private static final int MISSED_ROUNDS = 3;

  private final CountDownLatch slowIsDone = new CountDownLatch(1);
  private final CompletableFuture<Optional<Outcome>> receipt = new CompletableFuture<>();

  /** Adds 1 to every weight once it may. */
  private record Trainer(CountDownLatch mayEnd) implements LocalTrainer {

    @Override
    public long samples() {
      return 10;
    }

    @Override
    public TrainingResult train(TrainingTask task) throws InterruptedException {
      mayEnd.await();
      Map<Integer, float[]> blocks = new HashMap<>();
      for (int block : task.trainBlocks()) {
        float[] vector = task.weights().get(block).clone();
        for (int i = 0; i < vector.length; i++) {
          vector[i]++;
        }
        blocks.put(block, vector);
      }
      return new TrainingResult(blocks, 10, Map.of());
    }
  }

  @Test
  @Timeout(300)
  void nobodyWaitsForItAndWhatItSendsCountsInALaterRound() throws Exception {
    RecordedModel model = RecordedModel.THREE_BLOCKS;
    try (LocalFederation federation =
            LocalFederation.of(
                    "federation=slow-client",
                    "checkpoint.interval=100ms",
                    "cohort.size=2",
                    "round.quorum=1",
                    "cohort.min-available=2",
                    "round.deadline=10min",
                    "round.trigger=semi-synchronous(staleness=64)")
                .model(ring -> model.manifest(), model.initial())
                .shared()
                .start();
        RoundReportReader reports =
            new RoundReportReader(federation.connection(), federation.config().topics());
        Participant fast = participant(federation, "fast", new CountDownLatch(0), outcome -> {});
        Participant slow = participant(federation, "slow", slowIsDone, receipt::complete)) {
      fast.start();
      slow.start();
      List<RoundReport> rounds = new ArrayList<>();
      while (rounds.size() < MISSED_ROUNDS) {
        rounds.addAll(reports.poll(Duration.ofMillis(200)));
      }
      assertThat(clients(rounds)).containsOnly("fast");

      slowIsDone.countDown();

      assertThat(receipt.get(60, TimeUnit.SECONDS)).contains(Outcome.FOLDED);
      while (!clients(rounds).contains("slow")) {
        rounds.addAll(reports.poll(Duration.ofMillis(200)));
      }
      RoundReport joined = rounds.get(rounds.size() - 1);
      assertThat(joined.round()).isGreaterThan(MISSED_ROUNDS);
      assertThat(joined.total().late()).isZero();
    }
  }

  @Test
  @Timeout(300)
  void roundWaitsForAClientThatTrainsForSeveralDeadlines() throws Exception {
    RecordedModel model = RecordedModel.THREE_BLOCKS;
    try (LocalFederation federation =
            LocalFederation.of(
                    "federation=awaited-client",
                    "cohort.size=2",
                    "round.quorum=1",
                    "cohort.min-available=2",
                    "round.deadline=6s",
                    "round.max-deadline=1h",
                    "round.limit=1")
                .model(ring -> model.manifest(), model.initial())
                .shared()
                .start();
        RoundReportReader reports =
            new RoundReportReader(federation.connection(), federation.config().topics());
        AnnouncementReader plans =
            new AnnouncementReader(federation.connection(), federation.config().topics());
        Participant fast = participant(federation, "fast", new CountDownLatch(0), outcome -> {});
        Participant slow = participant(federation, "slow", slowIsDone, receipt::complete)) {
      fast.start();
      slow.start();
      Await.until(
          "a round is open",
          Duration.ofMinutes(1),
          () -> plans.poll(Duration.ZERO).stream().anyMatch(each -> each.plan() != null));
      List<RoundReport> rounds = new ArrayList<>(reports.poll(Duration.ofSeconds(13)));
      slowIsDone.countDown();
      while (rounds.isEmpty()) {
        rounds.addAll(reports.poll(Duration.ofMillis(200)));
      }

      assertThat(clients(rounds)).containsExactly("fast", "slow");
    }
  }

  private interface Receipts {
    void take(Optional<Outcome> outcome);
  }

  private static Participant participant(
      LocalFederation federation, String id, CountDownLatch mayEnd, Receipts receipts) {
    return new Participant(
        ParticipantSettings.of(federation.config().topics(), federation.connection(), id),
        new Trainer(mayEnd),
        new ParticipantListener() {
          @Override
          public void receipt(long round, Optional<Outcome> outcome) {
            receipts.take(outcome);
          }
        });
  }

  private static List<String> clients(List<RoundReport> rounds) {
    return rounds.stream()
        .flatMap(round -> round.contributions().stream())
        .map(Contribution::clientId)
        .toList();
  }
}
