// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.scalefl;

import anabranch.experiments.Cost;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Settings;
import java.util.List;

/**
 * The page of the results on CIFAR-10.
 *
 * @param <S> settings of the runs
 */
record CifarPage<S extends Settings>(Runs<S> runs) {

  private static final String MAIN = ScaleflCifar.GROUP_NORM;
  private static final String UNLIMITED = CifarMethod.FEDAVG_UNLIMITED.label();
  static final List<CifarMethod> BASELINES =
      List.of(CifarMethod.HETEROFL, CifarMethod.EXCLUSIVEFL, CifarMethod.ALLSMALL);

  void write(Page page) {
    page.line(
        """
        Accuracy of the averaged version after %d rounds, with [differences](../README.md#how-methods-are-compared) from `fedavg-unlimited`.
        Memory is the accounted peak of any site. See the [setup](scalefl-setup.md#cifar-10) and the [longer runs](scalefl.md).
        """,
        runs.scale().rounds());
    variant(page, MAIN, "Group normalization");
    if (!runs.methods(MAIN).isEmpty()) {
      for (Cost cost : ScaleflCifar.BUDGETS) {
        page.line(
            "![CIFAR-10 accuracy by %s](%s-%s.svg)", cost.label(), ScaleflCifar.NAME, cost.file());
      }
      page.space();
    }
    variant(page, ScaleflCifar.BATCH_NORM, "Batch normalization");
    variant(page, ScaleflCifar.WIDE, "Batch normalization and twice the width");
    runs.tellDivergences(page);
    runs.tellTwins(page);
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
        "Equal compute",
        "Memory (MiB)",
        "Sites that train",
        "TFLOP");
    for (String method : runs.methods(scenario)) {
      var row = runs.of(method, scenario).values();
      page.line(
          "| `%s` | %d | %.2f | %s | %s | %.1f | %.0f%% | %.1f |",
          method,
          row.size(),
          Runs.mean(row, Run::accuracy),
          difference(method, UNLIMITED, scenario, Cost.ROUNDS),
          difference(method, UNLIMITED, scenario, Cost.COMPUTE),
          Runs.mean(row, Run::peakMemoryBytes) / Page.MEBIBYTE,
          100 * Runs.mean(row, Run::participation),
          Runs.mean(row, Run::clientComputeFlops) / Page.TERA);
    }
    page.space();
  }

  static double lateGain(Run<?> run) {
    List<Run.Point> late =
        run.points().stream()
            .filter(point -> 5 * point.round() >= 4L * run.settings().rounds())
            .toList();
    return late.get(late.size() - 1).accuracy() - late.get(0).accuracy();
  }

  private String difference(String method, String other, String scenario, Cost cost) {
    return method.equals(other)
        ? Page.NOTHING
        : Page.bounded(runs.differences(method, other, scenario, cost));
  }
}
