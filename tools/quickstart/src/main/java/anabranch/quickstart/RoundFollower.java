// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import anabranch.client.topic.GlobalModel;
import anabranch.client.topic.GlobalModelReader;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.RoundReportReader;
import anabranch.protocol.Topics;
import anabranch.protocol.message.Ledger;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.privacy.ModelKey;
import anabranch.quickstart.report.ReportedRound;
import anabranch.training.data.Dataset;
import anabranch.training.evaluation.Evaluation;
import anabranch.training.torch.TorchEvaluator;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.ToDoubleFunction;
import org.apache.kafka.common.errors.InterruptException;

/** Follows a federation's rounds and evaluates each version on the test data. */
final class RoundFollower {

  private static final int FINAL_VERSIONS = 3;
  private static final Duration LAST_REPORT = Duration.ofSeconds(10);
  private static final Duration POLL = Duration.ofMillis(500);

  private final KafkaConnection connection;
  private final Topics topics;
  private final ModelKey key;
  private final Dataset test;
  private final TorchEvaluator evaluator = new TorchEvaluator();
  private final List<ReportedRound> rounds = new ArrayList<>();
  private GlobalModel newest;
  private long completed;

  /** Throws when the federation cannot go on. */
  interface Health {
    void require() throws InterruptedException;
  }

  RoundFollower(KafkaConnection connection, Topics topics, ModelKey key, Dataset test) {
    this.key = key;
    this.connection = connection;
    this.topics = topics;
    this.test = test;
  }

  /**
   * Returns when so many rounds are completed, or somebody has finished the run before.
   *
   * @param each is told of every round, failed ones too
   */
  void follow(long wanted, Health health, Consumer<ReportedRound> each)
      throws InterruptedException {
    try (RoundReportReader reports = new RoundReportReader(connection, topics);
        GlobalModelReader models = GlobalModelReader.ofDeployedBlocks(connection, topics, key)) {
      follow(wanted, health, each, reports, models);
    }
  }

  private void follow(
      long wanted,
      Health health,
      Consumer<ReportedRound> each,
      RoundReportReader reports,
      GlobalModelReader models)
      throws InterruptedException {
    try {
      while (completed < wanted) {
        health.require();
        boolean finished = models.isFinished();
        // The last report may come a moment behind its announcement.
        List<RoundReport> news = reports.poll(finished ? LAST_REPORT : POLL);
        if (finished && news.isEmpty()) {
          newest = models.newest(POLL).orElseThrow();
          return;
        }
        for (RoundReport report : news) {
          ReportedRound round = new ReportedRound(report, evaluate(report, models));
          rounds.add(round);
          each.accept(round);
        }
      }
    } catch (InterruptException e) {
      // It leaves the thread interrupted, and readers cannot be closed cleanly so.
      Thread.interrupted();
      throw new InterruptedException(e.getMessage());
    }
  }

  /** Empty when the round made no version, or its version has been overwritten already. */
  private Optional<Evaluation> evaluate(RoundReport report, GlobalModelReader models) {
    if (report.outcome() != RoundOutcome.COMPLETED) {
      return Optional.empty();
    }
    completed = report.modelVersion();
    Optional<GlobalModel> model = models.version(completed, POLL);
    newest = model.or(() -> models.newest(POLL)).orElseThrow();
    return model.map(read -> evaluator.evaluate(read.manifest(), read.weights(), test));
  }

  /** All rounds so far, in order. */
  List<ReportedRound> rounds() {
    return rounds;
  }

  /** Rounds that made a version. */
  long completed() {
    return completed;
  }

  /** The newest model that was read, null before the first round. */
  GlobalModel newest() {
    return newest;
  }

  /** Where all records since the start ended. */
  Ledger total() {
    return rounds.isEmpty() ? Ledger.EMPTY : rounds.get(rounds.size() - 1).report().total();
  }

  /** Mean of a figure over the last three evaluated versions; 0 when there is none. */
  double finalMean(ToDoubleFunction<Evaluation> figure) {
    List<Evaluation> evaluations =
        rounds.stream().flatMap(round -> round.evaluation().stream()).toList();
    return evaluations.stream()
        .skip(Math.max(0, evaluations.size() - FINAL_VERSIONS))
        .mapToDouble(figure)
        .average()
        .orElse(0);
  }
}
