// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.scalefl;

import anabranch.experiments.Comparison;
import anabranch.experiments.Cost;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Settings;
import java.util.List;
import java.util.stream.Stream;

/**
 * The runs on CIFAR-10 in which SCALEFL trains each block as often as FedAvg does in the others.
 */
final class CifarLongRuns {

  static final String PLOT = "long";

  private static final int FACTOR = 4;
  private static final String MAIN = ScaleflCifar.GROUP_NORM;
  private static final String SCALEFL = CifarMethod.SCALEFL.label();
  private static final List<String> PLANNED =
      Stream.of(
              CifarMethod.FEDAVG_UNLIMITED,
              CifarMethod.SCALEFL,
              CifarMethod.ABLATION_MENTOR_OFF,
              CifarMethod.ABLATION_NO_GROWTH,
              CifarMethod.HETEROFL,
              CifarMethod.EXCLUSIVEFL,
              CifarMethod.ALLSMALL)
          .map(CifarMethod::label)
          .toList();

  private CifarLongRuns() {}

  private static <S extends Settings> Runs<S> longer(Runs<S> runs) {
    return runs.withRounds(FACTOR * runs.scale().rounds());
  }

  static <S extends Settings> CurvePlot plot(Runs<S> runs) {
    return longer(runs).plot(Cost.COMPUTE, PLANNED, MAIN);
  }

  static <S extends Settings> void write(Page page, Runs<S> runs) {
    Runs<S> longer = longer(runs);
    List<String> methods = longer.methods(MAIN);
    if (!methods.contains(SCALEFL)) {
      return;
    }
    page.line(
        """
        ## CIFAR-10

        In %,d rounds, SCALEFL trains each block as often as FedAvg does in the [runs of %d rounds](%s.md).
        "Late gain" is the rise over the last fifth of the rounds; a curve has flattened only if it is near 0.
        """,
        longer.scale().rounds(), runs.scale().rounds(), ScaleflCifar.NAME);
    page.header(
        "Method",
        "Seeds",
        "Accuracy",
        "Late gain",
        "TFLOP",
        "SCALEFL's lead at equal rounds",
        "At equal compute");
    methods.forEach(method -> row(page, longer, method, MAIN));
    if (!longer.of(SCALEFL, ScaleflCifar.BATCH_NORM).isEmpty()) {
      row(page, longer, SCALEFL, ScaleflCifar.BATCH_NORM);
    }
    page.space();
    claim(page, longer);
    page.line("![CIFAR-10 accuracy by compute](%s-%s.svg)\n", ScaleflCifar.NAME, PLOT);
  }

  private static <S extends Settings> void row(
      Page page, Runs<S> runs, String method, String scenario) {
    var row = runs.of(method, scenario);
    page.line(
        "| `%s`%s | %d | %s | %+.1f | %.1f | %s | %s |",
        method,
        scenario.equals(MAIN) ? "" : " with batch normalization",
        row.size(),
        Page.plusMinus("%.2f", Runs.accuracies(row)),
        Runs.mean(row.values(), CifarPage::lateGain),
        Runs.mean(row.values(), Run::clientComputeFlops) / Page.TERA,
        lead(runs, method, Cost.ROUNDS),
        lead(runs, method, Cost.COMPUTE));
  }

  private static void claim(Page page, Runs<?> runs) {
    page.header("Budget", "The paper's claim that SCALEFL beats other low-memory methods");
    for (Cost cost : ScaleflCifar.BUDGETS) {
      List<Comparison> leads =
          CifarPage.BASELINES.stream()
              .map(rival -> runs.differences(SCALEFL, rival.label(), MAIN, cost))
              .filter(differences -> !differences.isEmpty())
              .map(Comparison::new)
              .toList();
      page.line("| Equal %s | %s |", cost.label(), leads.isEmpty() ? Page.NOTHING : verdict(leads));
    }
    page.space();
  }

  /** A single seed has no bound, and so cannot confirm a lead. */
  static String verdict(List<Comparison> leads) {
    if (leads.stream().anyMatch(lead -> lead.mean() <= 0)) {
      return "does not hold";
    }
    return leads.stream().allMatch(lead -> lead.lowerBound() > 0)
        ? "holds"
        : "holds for the means, but the 95% bounds do not confirm it";
  }

  private static String lead(Runs<?> runs, String method, Cost cost) {
    return method.equals(SCALEFL)
        ? Page.NOTHING
        : Page.bounded(runs.differences(SCALEFL, method, MAIN, cost));
  }
}
