// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import anabranch.protocol.message.Contribution;
import anabranch.protocol.message.Ledger;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReport;
import anabranch.quickstart.report.ReportedRound;
import anabranch.quickstart.report.Score;
import java.util.List;
import java.util.Locale;
import java.util.LongSummaryStatistics;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.stream.Collectors;

/** A round in one line for people. */
final class RoundLine {

  private static final double MEGABYTE = 1e6;
  private static final double MEBIBYTE = 1 << 20;
  private static final String NOTHING = "-";

  private RoundLine() {}

  /**
   * @param blockwise whether rounds train stages
   * @param asynchronous whether they wait for nobody
   */
  static String header(Score score, boolean blockwise, boolean asynchronous) {
    if (asynchronous) {
      return "round  updates  staleness  oldest  at work      uplink  %s  seconds"
          .formatted(columns(score.names()));
    }
    return blockwise
        ? "round  stage  lambda  gamma  nHSIC(X)  nHSIC(Y)  eligible      needs        peak  clients"
            + "      uplink  %s  seconds".formatted(columns(score.names()))
        : "round  blocks  clients  late  rejected      uplink  ratio  %s  seconds"
            .formatted(columns(score.names()));
  }

  /**
   * @param blockwise of rounds that train stages
   * @param asynchronous whether rounds wait for nobody
   */
  static String of(
      ReportedRound round,
      Score score,
      Optional<BlockwiseTraining> blockwise,
      boolean asynchronous) {
    RoundReport report = round.report();
    if (report.outcome() != RoundOutcome.COMPLETED) {
      return String.format(
          Locale.ROOT,
          "%5d  %s: %s",
          report.round(),
          report.outcome().name().toLowerCase(Locale.ROOT),
          report.note());
    }
    String line =
        blockwise
            .map(stages -> ofStage(round, score, stages))
            .orElseGet(() -> asynchronous ? ofAged(round, score) : ofWhole(round, score));
    String spent = report.epsilon() == null ? "" : "  epsilon " + report.labelledEpsilon();
    return line + trainers(report) + spent + (report.note().isEmpty() ? "" : "  " + report.note());
  }

  /** How many have trained each block, where not all have trained all. */
  private static String trainers(RoundReport report) {
    List<List<Integer>> spans =
        report.contributions().stream().map(Contribution::trainedBlocks).toList();
    if (spans.stream().allMatch(List::isEmpty)) {
      return "";
    }
    return report.plan().trainedBlocks().stream()
        .map(block -> spans.stream().filter(span -> span.isEmpty() || span.contains(block)).count())
        .map(String::valueOf)
        .collect(Collectors.joining(" ", "  trainers by block: ", ""));
  }

  private static String ofStage(ReportedRound round, Score score, BlockwiseTraining stages) {
    RoundReport report = round.report();
    return String.format(
        Locale.ROOT,
        "%5d  %5d  %6.2f  %5.2f  %8s  %8s  %8d  %5.1f MiB  %10s  %7s  %7.2f MB  %s  %7.2f",
        report.round(),
        report.stage(),
        report.plan().lambda(),
        report.plan().gamma(),
        metric(report, "nhsicX"),
        metric(report, "nhsicY"),
        report.cohort().eligible(),
        stages.required().get(report.stage() - 1) / MEBIBYTE,
        peak(report),
        round.clients(),
        report.traffic().recordBytes() / MEGABYTE,
        columns(score.figures(round.evaluation())),
        report.timing().seconds());
  }

  private static String metric(RoundReport report, String name) {
    Double value = report.metrics().get(name);
    return value == null ? NOTHING : String.format(Locale.ROOT, "%.3f", value);
  }

  /** The most that a process of the round's clients had resident while it trained. */
  private static String peak(RoundReport report) {
    OptionalDouble most =
        report.contributions().stream()
            .map(contribution -> contribution.metrics().get("peakMemoryBytes"))
            .filter(Objects::nonNull)
            .mapToDouble(Double::doubleValue)
            .max();
    return most.isPresent()
        ? String.format(Locale.ROOT, "%.0f MiB", most.getAsDouble() / MEBIBYTE)
        : NOTHING;
  }

  private static String columns(List<String> figures) {
    return figures.stream().map("%8s"::formatted).collect(Collectors.joining("  "));
  }

  /** With the age of the models that updates started from, in versions. */
  private static String ofAged(ReportedRound round, Score score) {
    RoundReport report = round.report();
    LongSummaryStatistics staleness =
        report.contributions().stream().mapToLong(Contribution::staleness).summaryStatistics();
    return String.format(
        Locale.ROOT,
        "%5d  %7d  %9.1f  %6d  %7d  %7.2f MB  %s  %7.2f",
        report.round(),
        staleness.getCount(),
        staleness.getAverage(),
        staleness.getMax(),
        report.cohort().answering(),
        report.traffic().recordBytes() / MEGABYTE,
        columns(score.figures(round.evaluation())),
        report.timing().seconds());
  }

  private static String ofWhole(ReportedRound round, Score score) {
    RoundReport report = round.report();
    return String.format(
        Locale.ROOT,
        "%5d  %6s  %7s  %4d  %8d  %7.2f MB  %5.1f  %s  %7.2f",
        report.round(),
        round.blocks(),
        round.clients(),
        round.missed(),
        report.ledger().rejected(),
        report.traffic().recordBytes() / MEGABYTE,
        report.traffic().compressionRatio().orElse(1),
        columns(score.figures(round.evaluation())),
        report.timing().seconds());
  }

  static String ledger(Ledger total) {
    return String.format(
        Locale.ROOT,
        "%d received = %d folded + %d late + %d surplus + %d duplicate + %d rejected"
            + " + %d expired + %d open%s",
        total.received(),
        total.folded(),
        total.late(),
        total.surplus(),
        total.duplicate(),
        total.rejected(),
        total.expired(),
        total.open(),
        total.balances() ? "" : "  (DOES NOT BALANCE)");
  }
}
