// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.scalefl;

import anabranch.experiments.Cost;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;

/** The page's section on whether more rounds close the gap between stages and the whole model. */
final class LongRuns {

  /** With four stages, each block is then trained as often as in the table's whole-model runs. */
  private static final int FACTOR = 4;

  private LongRuns() {}

  static void write(Page page, Runs<ScaleflSettings> runs, String partition) {
    int rounds = runs.scale().rounds();
    Runs<ScaleflSettings> longer = runs.withRounds(FACTOR * rounds);
    if (longer.methods(partition).isEmpty()) {
      return;
    }
    page.line(
        """
        ## Longer training

        In %d rounds, `scalefl` trains each block as often as `fedavg-unlimited` does in %d.
        """,
        FACTOR * rounds, rounds);
    page.header(
        "Method",
        "Seeds",
        "Accuracy after %d rounds".formatted(FACTOR * rounds),
        "Versus `fedavg-unlimited` after " + rounds,
        "TFLOP");
    var unlimited = runs.of(Method.FEDAVG_UNLIMITED.label(), partition);
    for (String method : longer.methods(partition)) {
      var row = longer.of(method, partition);
      page.line(
          "| `%s` | %d | %s | %s | %.1f |",
          method,
          row.size(),
          Page.plusMinus("%.2f", Runs.accuracies(row)),
          Page.bounded(Runs.differences(row, unlimited, Cost.ROUNDS)),
          Runs.mean(row.values(), Run::clientComputeFlops) / Page.TERA);
    }
    page.space();
  }
}
