// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.scalefl;

import anabranch.experiments.Comparison;
import anabranch.experiments.Cost;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Settings;
import java.util.ArrayList;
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
    int rounds = longer.scale().rounds();
    claim(page, longer);
    page.line(
        """
        In %,d rounds, SCALEFL trains each block as often as FedAvg does in %d. Differences are in points, on the same seeds,
        with the [lower bound](README.md#how-methods-are-compared) in parentheses. "Late gain" is the rise over the last fifth of the rounds.
        """,
        rounds, runs.scale().rounds());
    page.header(
        "Method",
        "Seeds",
        Page.format("Accuracy after %,d rounds", rounds),
        "Late gain",
        "TFLOP",
        "SCALEFL's lead at equal rounds",
        "At equal compute");
    for (String method : methods) {
      var row = longer.of(method, MAIN);
      page.line(
          "| `%s` | %d | %s | %+.1f | %.1f | %s | %s |",
          method,
          row.size(),
          Page.plusMinus("%.2f", Runs.accuracies(row)),
          Runs.mean(row.values(), CifarPage::lateGain),
          Runs.mean(row.values(), Run::clientComputeFlops) / Page.TERA,
          lead(longer, method, Cost.ROUNDS),
          lead(longer, method, Cost.COMPUTE));
    }
    page.line("\n![CIFAR-10 accuracy by client compute](%s-%s.svg)\n", ScaleflCifar.NAME, PLOT);
    List<String> missing =
        PLANNED.stream()
            .filter(method -> !methods.contains(method))
            .map("`%s`"::formatted)
            .toList();
    if (!missing.isEmpty()) {
      page.line("Not measured at this length: %s.\n", Page.join(missing));
    }
    batchNormalization(page, runs);
    page.line(
        "To repeat a row, add `--rounds %d --scenario %s --method METHOD --seed 1` to the [command](scalefl-setup.md#cifar-10).\n",
        rounds, MAIN);
  }

  private static <S extends Settings> void batchNormalization(Page page, Runs<S> runs) {
    Run<S> staged = longer(runs).of(SCALEFL, ScaleflCifar.BATCH_NORM).get(1L);
    Run<S> whole = runs.of(CifarMethod.FEDAVG_UNLIMITED.label(), ScaleflCifar.BATCH_NORM).get(1L);
    if (staged != null && whole != null) {
      page.line(
          """
          The table uses group normalization. With the authors' batch normalization (`--scenario %s`, seed 1), SCALEFL reaches %.1f%%,
          with a late gain of %+.1f. That is %+.1f points from [unlimited FedAvg after %d rounds](%s.md#batch-normalization).
          """,
          ScaleflCifar.BATCH_NORM,
          staged.accuracy(),
          CifarPage.lateGain(staged),
          staged.accuracy() - whole.accuracy(),
          runs.scale().rounds(),
          ScaleflCifar.NAME);
    }
  }

  private static void claim(Page page, Runs<?> runs) {
    page.line("The paper claims that SCALEFL is more accurate than other low-memory methods.\n");
    for (Cost cost : ScaleflCifar.BUDGETS) {
      List<Comparison> leads = new ArrayList<>();
      List<String> wins = new ArrayList<>();
      for (CifarMethod rival : CifarPage.BASELINES) {
        List<Double> differences = runs.differences(SCALEFL, rival.label(), MAIN, cost);
        if (!differences.isEmpty()) {
          leads.add(new Comparison(differences));
          long won = differences.stream().filter(lead -> lead > 0).count();
          wins.add("`%s` on %d of %d".formatted(rival.label(), won, differences.size()));
        }
      }
      if (!leads.isEmpty()) {
        page.line(
            "- At equal %s, the claim %s. Counted in seeds, SCALEFL beats %s.",
            cost.label(), verdict(leads), Page.join(wins));
      }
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
