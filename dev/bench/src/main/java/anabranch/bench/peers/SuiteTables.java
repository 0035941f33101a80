// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.function.ToDoubleFunction;

/** Compares the stored runs in Markdown tables. */
final class SuiteTables {

  /** In percentage points below dense FedAvg. */
  private static final double ALLOWED_LOSS = 0.5;

  private static final String NOTHING = "–";

  private final List<SeededRuns> groups;

  SuiteTables(List<SeededRuns> groups) {
    this.groups = groups;
  }

  /** Anabranch beside each peer's best row that keeps the accuracy. */
  String summary() {
    StringBuilder table =
        header("Task", "Measure", "Anabranch", "NVIDIA FLARE", "Flower", "Ratio to the best peer");
    for (SuiteTask task : SuiteTask.values()) {
      table.append(masked(task, SuiteRow.ANABRANCH_GRID));
      table.append(masked(task, SuiteRow.ANABRANCH_MASKED));
      List<SeededRuns> ours = of(task, group -> group.row() == SuiteRow.ANABRANCH);
      for (SeededRuns own : ours) {
        List<SeededRuns> peers = onSameLink(own);
        if (task.trains()) {
          table.append(
              compare(
                  "Seconds for %d rounds at %s".formatted(own.key().rounds(), own.rate()),
                  own,
                  peers,
                  SuiteResult::totalSeconds));
        } else {
          table.append(compare("Seconds per round", own, peers, SuiteResult::roundSeconds));
          table.append(
              compare("Sites' CPU seconds per round", own, peers, SuiteResult::roundSitesCpu));
          table.append(
              compare("Server's CPU seconds per round", own, peers, SuiteResult::roundServerCpu));
        }
      }
      for (SeededRuns own : of(task, group -> group.row() == SuiteRow.ANABRANCH_SIGNED)) {
        if (!task.trains()) {
          table.append(
              compare(
                  "Seconds per round, signed", own, onSameLink(own), SuiteResult::roundSeconds));
        }
      }
      if (task.trains() && !ours.isEmpty()) {
        // The fastest link has the fewest bytes of idle polling.
        SeededRuns own = ours.get(ours.size() - 1);
        table.append(
            compare("MB per site, compressed", own, onSameLink(own), SuiteResult::megabytes));
      }
      for (SeededRuns own : of(task, group -> group.row() == SuiteRow.ANABRANCH_LOSSLESS)) {
        table.append(
            compare(
                "MB per site, lossless",
                own,
                of(task, group -> group.key().workload().exact()),
                SuiteResult::megabytes));
      }
    }
    return table.toString();
  }

  private String masked(SuiteTask task, SuiteRow row) {
    StringBuilder rows = new StringBuilder();
    List<SeededRuns> masked = of(task, group -> group.row() == row);
    String against = "masked `%s` against unprotected".formatted(row.compression(task));
    for (SeededRuns own : masked) {
      String measure =
          "Seconds for %d rounds at %s, %s".formatted(own.key().rounds(), own.rate(), against);
      rows.append(compare(measure, own, onSameLink(own), SuiteResult::totalSeconds));
    }
    if (!masked.isEmpty()) {
      SeededRuns own = masked.get(masked.size() - 1);
      rows.append(compare("MB per site, " + against, own, onSameLink(own), SuiteResult::megabytes));
    }
    return rows.toString();
  }

  private String compare(
      String measure,
      SeededRuns own,
      List<SeededRuns> others,
      ToDoubleFunction<SuiteResult> figure) {
    List<String> cells =
        new ArrayList<>(List.of(own.key().task().title, measure, cell(own, figure)));
    List<Double> ratios = new ArrayList<>();
    for (SuiteRow.Product peer : List.of(SuiteRow.Product.FLARE, SuiteRow.Product.FLOWER)) {
      Optional<SeededRuns> best =
          others.stream()
              .filter(group -> group.row().product == peer)
              .min(
                  Comparator.comparing((SeededRuns group) -> !counts(group))
                      .thenComparing(group -> group.mean(figure)));
      cells.add(best.map(group -> cell(group, figure)).orElse(NOTHING));
      best.filter(this::counts).ifPresent(group -> ratios.add(own.ratio(group, figure)));
    }
    cells.add(
        counts(own) && !ratios.isEmpty() ? number("**%.2f**", Collections.max(ratios)) : NOTHING);
    return row(cells.toArray(String[]::new));
  }

  private String cell(SeededRuns group, ToDoubleFunction<SuiteResult> figure) {
    return number("%.1f", group.mean(figure)) + (counts(group) ? "" : " (does not count)");
  }

  /** Every row of a task. */
  String details(SuiteTask task) {
    StringBuilder table =
        task.trains()
            ? header(
                "Link",
                "Row and settings",
                "Seeds",
                "Seconds (range)",
                "MB down, up",
                "Accuracy, % (against dense)",
                "Counts")
            : header(
                "Row",
                "Settings",
                "First round, s",
                "Late round, s",
                "Sites' CPU s",
                "Server's CPU s");
    for (SeededRuns group : of(task, any -> true)) {
      String name = "`%s`".formatted(group.row());
      String settings = "`%s`".formatted(String.join(" ", group.key().settings()));
      table.append(
          task.trains()
              ? row(
                  group.rate(),
                  name + ", " + settings,
                  Integer.toString(group.runs().size()),
                  seconds(group),
                  number("%.2f", group.mean(SuiteResult::bytesDown) / 1e6)
                      + ", "
                      + number("%.2f", group.mean(SuiteResult::bytesUp) / 1e6),
                  number("%.2f", group.mean(SuiteResult::accuracy))
                      + number(" (%+.2f)", againstDense(group)),
                  counts(group) ? "yes" : "no")
              : row(
                  name,
                  settings,
                  number("%.1f", group.mean(run -> run.seconds().get(1))),
                  number("%.1f", group.mean(SuiteResult::roundSeconds)),
                  number("%.1f", group.mean(SuiteResult::roundSitesCpu)),
                  number("%.1f", group.mean(SuiteResult::roundServerCpu))));
    }
    return table.toString();
  }

  private static String seconds(SeededRuns group) {
    if (!group.row().isTimed()) {
      return NOTHING;
    }
    var all = group.runs().stream().mapToDouble(SuiteResult::totalSeconds).summaryStatistics();
    return String.format(
        Locale.ROOT,
        all.getCount() > 1 ? "%.1f (%.1f–%.1f)" : "%.1f",
        all.getAverage(),
        all.getMin(),
        all.getMax());
  }

  /** A row that was verified to be dense FedAvg differs from the reference only by rounding. */
  private boolean counts(SeededRuns group) {
    SuiteResult.Key key = group.key();
    return !key.task().trains()
        || (key.workload().exact() && key.settings().size() == 1)
        || againstDense(group) >= -ALLOWED_LOSS;
  }

  /** Accuracy does not depend on the link, so each seed counts once, on whichever links it ran. */
  private double againstDense(SeededRuns group) {
    SuiteTask task = group.key().task();
    return onAnyLink(task, group.row())
        .difference(onAnyLink(task, SuiteRow.REFERENCE), SuiteResult::accuracy);
  }

  private SeededRuns onAnyLink(SuiteTask task, SuiteRow row) {
    return new SeededRuns(
        of(task, group -> group.row() == row).stream()
            .flatMap(group -> group.runs().stream())
            .toList());
  }

  private List<SeededRuns> onSameLink(SeededRuns own) {
    return of(own.key().task(), group -> group.key().link().equals(own.key().link()));
  }

  private List<SeededRuns> of(SuiteTask task, Predicate<SeededRuns> wanted) {
    return groups.stream().filter(group -> group.key().task() == task).filter(wanted).toList();
  }

  private static String number(String format, double value) {
    return Double.isFinite(value) ? String.format(Locale.ROOT, format, value) : NOTHING;
  }

  private static StringBuilder header(String... titles) {
    return new StringBuilder(row(titles) + "|---".repeat(titles.length) + "|\n");
  }

  private static String row(String... cells) {
    return "| " + String.join(" | ", cells) + " |\n";
  }
}
