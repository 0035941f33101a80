// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.admission;

import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.Contribution;
import anabranch.protocol.message.Lossless;
import anabranch.protocol.message.RoundReport;
import anabranch.server.runs.store.Run;
import anabranch.udf.round.CompressionChoice;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalDouble;
import java.util.function.BinaryOperator;
import java.util.stream.Stream;

/** What the reports of earlier runs say about the sites' links, in bytes per second. */
final class LinkRates {
  private static final int RUNS = 20;
  private static final int REPORTS_PER_RUN = 20;

  private LinkRates() {}

  /**
   * Returns the lowest of the sites' newest rates. It is empty if no site is known to be slow,
   * unless all are known to be fast.
   *
   * @param runs oldest first
   */
  static OptionalDouble slowest(List<String> sites, List<Run> runs) {
    List<Run> trainings = runs.stream().filter(Run::trains).toList();
    Map<String, Double> rates = new HashMap<>();
    for (Run run : trainings.subList(Math.max(0, trainings.size() - RUNS), trainings.size())) {
      for (RoundReport report : firstReports(run)) {
        // Transfers of a few bits per value mostly time the decoding, unless the link is slow.
        boolean hasFewBits = report.traffic().denseBytes() > 4 * report.traffic().payloadBytes();
        BinaryOperator<Double> newer =
            (known, rate) -> hasFewBits && known >= CompressionChoice.FAST_RATE ? known : rate;
        for (Contribution update : report.contributions()) {
          rateOf(update).ifPresent(rate -> rates.merge(update.clientId(), rate, newer));
        }
      }
    }
    boolean areAllKnown = rates.keySet().containsAll(sites);
    return sites.stream()
        .map(rates::get)
        .filter(Objects::nonNull)
        .mapToDouble(rate -> rate)
        .filter(rate -> areAllKnown || rate < CompressionChoice.FAST_RATE)
        .min();
  }

  private static OptionalDouble rateOf(Contribution update) {
    return Stream.of(Lossless.DOWNLOAD_RATE, Lossless.UPLOAD_RATE)
        .mapToDouble(name -> update.metrics().getOrDefault(name, 0.0))
        .filter(rate -> rate > 0)
        .min();
  }

  private static List<RoundReport> firstReports(Run run) {
    try (Stream<String> lines = Files.lines(run.reports())) {
      return lines
          .limit(REPORTS_PER_RUN)
          .map(line -> JsonRecords.decodeRoundReport(line.getBytes(StandardCharsets.UTF_8)))
          .toList();
    } catch (IOException | UncheckedIOException | UnreadableRecordException e) {
      // The run has not begun, or a report is half written. Neither may hold up a submission.
      return List.of();
    }
  }
}
