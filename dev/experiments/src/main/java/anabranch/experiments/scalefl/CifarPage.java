// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.scalefl;

import anabranch.experiments.Cost;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Settings;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.ToDoubleFunction;
import java.util.stream.Stream;

/**
 * The results on CIFAR-10: their own page, and the summary that opens the SCALEFL page.
 *
 * @param <S> settings of the runs
 */
record CifarPage<S extends Settings>(Runs<S> runs) {

  private static final String MAIN = ScaleflCifar.GROUP_NORM;
  private static final String UNLIMITED = CifarMethod.FEDAVG_UNLIMITED.label();
  private static final List<CifarMethod> CANDIDATES =
      List.of(CifarMethod.MICRO_BATCHES_HALF, CifarMethod.SPANS_HALF, CifarMethod.SCALEFL);
  static final List<CifarMethod> BASELINES =
      List.of(CifarMethod.HETEROFL, CifarMethod.EXCLUSIVEFL, CifarMethod.ALLSMALL);

  /** Averages over the seeds that all quoted methods have, so that the figures are paired. */
  Optional<String> conclusion() {
    List<CifarMethod> baselines =
        BASELINES.stream().filter(method -> !runs.of(method.label(), MAIN).isEmpty()).toList();
    Set<Long> seeds = new TreeSet<>(runs.of(UNLIMITED, MAIN).keySet());
    Stream.concat(
            Stream.of(CifarMethod.MICRO_BATCHES_HALF, CifarMethod.SCALEFL), baselines.stream())
        .forEach(method -> seeds.retainAll(runs.of(method.label(), MAIN).keySet()));
    if (seeds.isEmpty() || baselines.isEmpty()) {
      return Optional.empty();
    }
    ToDoubleFunction<CifarMethod> accuracy =
        method -> Runs.mean(seeds, seed -> runs.of(method.label(), MAIN).get(seed).accuracy());
    CifarMethod best = baselines.stream().max(Comparator.comparingDouble(accuracy)).orElseThrow();
    return Optional.of(
        Page.format(
            "After %d rounds on CIFAR-10 (%s), FedAvg reaches %.1f%% without memory limits, and %.1f%%"
                + " with the clients that fit micro-batches in half the memory (estimated, not"
                + " executed). SCALEFL reaches %.1f%%, and the best"
                + " low-memory baseline in the table (`%s`) %.1f%%.",
            runs.scale().rounds(),
            seeds.size() == 1 ? "one seed" : seeds.size() + " paired seeds",
            accuracy.applyAsDouble(CifarMethod.FEDAVG_UNLIMITED),
            accuracy.applyAsDouble(CifarMethod.MICRO_BATCHES_HALF),
            accuracy.applyAsDouble(CifarMethod.SCALEFL),
            best.label(),
            accuracy.applyAsDouble(best)));
  }

  void summarize(Page page) {
    if (!runs.methods(MAIN).isEmpty()) {
      String conclusion = conclusion().orElse("There are too few runs to rank the methods.");
      page.line("## CIFAR-10\n");
      CifarLongRuns.write(page, runs);
      page.line("%s See the [details](%s.md).\n", conclusion, ScaleflCifar.NAME);
    }
  }

  void write(Page page) {
    overview(page);
    gains(page);
    variant(page, ScaleflCifar.BATCH_NORM, "Batch normalization");
    variant(page, ScaleflCifar.WIDE, "Batch normalization and twice the width");
    page.line("## Learning rates\n");
    page.header("Method", "Learning rate", "Tuned");
    for (String method : runs.methods(MAIN)) {
      page.line(
          "| `%s` | %s | %s |",
          method,
          runs.of(method, MAIN).firstEntry().getValue().settings().learningRate(),
          runs.tuning().choice(method).isPresent() ? "Yes" : "No");
    }
    page.space();
    runs.tellDivergences(page);
    runs.tellTwins(page);
  }

  private void overview(Page page) {
    if (runs.methods(MAIN).isEmpty()) {
      return;
    }
    table(page, MAIN);
    List<String> missing =
        Stream.concat(CANDIDATES.stream(), BASELINES.stream())
            .filter(method -> runs.of(method.label(), MAIN).isEmpty())
            .map(method -> "`" + method.label() + "`")
            .toList();
    if (!missing.isEmpty()) {
      page.line("Not measured: %s.\n", Page.join(missing));
    }
    page.line(
        """
        Accuracy is that of the averaged version, and differences are in points against `fedavg-unlimited`. "Late gain" is the
        rise over the last fifth of the rounds; a curve has flattened only if it is near 0. Memory is the accounted peak of
        any client. The images are a JPEG copy; see the [setup and caveats](scalefl-setup.md#cifar-10).
        """);
    for (Cost cost : ScaleflCifar.BUDGETS) {
      page.line(
          "![CIFAR-10 accuracy by %s](%s-%s.svg)", cost.label(), ScaleflCifar.NAME, cost.file());
    }
    page.space();
  }

  private void variant(Page page, String scenario, String title) {
    if (!runs.methods(scenario).isEmpty()) {
      page.line("## %s\n", title);
      table(page, scenario);
    }
  }

  private void table(Page page, String scenario) {
    page.header(
        "Method",
        "Seeds",
        "Accuracy",
        "Equal rounds",
        "Equal client compute",
        "Late gain",
        "Single version",
        "Memory (MiB)",
        "Participation (%)",
        "TFLOP");
    for (String method : runs.methods(scenario)) {
      var row = runs.of(method, scenario).values();
      page.line(
          "| `%s` | %d | %s | %s | %s | %+.1f | %.1f | %.1f | %.0f | %.1f |",
          method,
          row.size(),
          Page.plusMinus("%.2f", Runs.accuracies(runs.of(method, scenario))),
          difference(method, UNLIMITED, scenario, Cost.ROUNDS),
          difference(method, UNLIMITED, scenario, Cost.COMPUTE),
          Runs.mean(row, CifarPage::lateGain),
          Runs.mean(row, run -> run.figure(CifarWorkload.SINGLE)),
          Runs.mean(row, Run::peakMemoryBytes) / Page.MEBIBYTE,
          100 * Runs.mean(row, Run::participation),
          Runs.mean(row, Run::clientComputeFlops) / Page.TERA);
    }
    page.moveColumns(1, "Memory (MiB)", "Participation (%)", "TFLOP");
    page.space();
  }

  static double lateGain(Run<?> run) {
    List<Run.Point> late =
        run.points().stream()
            .filter(point -> 5 * point.round() >= 4L * run.settings().rounds())
            .toList();
    return late.get(late.size() - 1).accuracy() - late.get(0).accuracy();
  }

  private void gains(Page page) {
    if (CANDIDATES.stream().allMatch(method -> runs.of(method.label(), MAIN).isEmpty())) {
      return;
    }
    page.line(
        """
        ## Gains over the baselines

        Equal compute is [the smaller of two budgets](README.md#how-methods-are-compared). A dash means that one
        method has fewer than four measurements within it, and can hide a loss.
        """);
    page.header("Method", "Baseline", "Seeds", "Equal rounds", "Equal client compute");
    for (CifarMethod method : CANDIDATES) {
      for (CifarMethod baseline : BASELINES) {
        int seeds = runs.differences(method.label(), baseline.label(), MAIN).size();
        if (seeds > 0) {
          page.line(
              "| `%s` | `%s` | %d | %s | %s |",
              method.label(),
              baseline.label(),
              seeds,
              difference(method.label(), baseline.label(), MAIN, Cost.ROUNDS),
              difference(method.label(), baseline.label(), MAIN, Cost.COMPUTE));
        }
      }
    }
    page.space();
  }

  private String difference(String method, String other, String scenario, Cost cost) {
    return method.equals(other)
        ? Page.NOTHING
        : Page.bounded(runs.differences(method, other, scenario, cost));
  }
}
