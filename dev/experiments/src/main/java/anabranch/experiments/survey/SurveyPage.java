// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.survey;

import anabranch.experiments.ConfiguredMethods;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import java.util.ArrayList;
import java.util.List;

/** Writes the tables of {@link Survey}. */
record SurveyPage(Page page, Runs<SurveySettings> runs) {

  static final String INTRODUCTION =
      """
      The 13 references of a survey on communication in federated learning, the survey's own two schemes, SCALEFL and shared low rank.
      Each is [paired](../README.md#how-methods-are-compared) with dense FedAvg in its own experiment, which its name links to, so rows of
      different experiments are not comparable. Traffic is a share of FedAvg's, and excludes the unmasking servers.\
      """;

  void write() {
    systems();
    maskedTopK();
    fedOpt();
    lookahead();
    countedMask();
    setup();
  }

  private void systems() {
    page.header(
        "System",
        "Setting",
        "Seeds",
        "Difference",
        "Upload",
        "Download",
        "Differences from the paper");
    for (SurveyRow row : SurveyRow.ALL) {
      PairedRuns paired = row.paired(runs);
      page.row(
          List.of(
              "[%s](%s)"
                  .formatted(
                      row.system(),
                      row.isOwn() ? "#setup" : row.source().experiment().name() + ".md"),
              ConfiguredMethods.cell(row.setting()),
              String.valueOf(paired.seeds().size()),
              Page.bounded(paired.differences()),
              paired.traffic(Run::uplinkBytes),
              paired.traffic(Run::downlinkBytes),
              row.differences()));
    }
    page.row(SharedLowRankRow.published().cells());
    page.moveColumns(1, "Differences from the paper");
    page.line(
        """

        - The 13 references were rebuilt from abstracts, public code and the survey's descriptions, so there may be further differences.
        - For signSGD, Magnússon and LAQ, FedAvg takes one step per round.
        - LotteryFL and personalized top-k score personal models. [Fine-tuned FedAvg](personal.md) is a stronger baseline.
        - Shared low rank needs Python sites, and was measured with release 0.4. The preset now [sends a network this small whole](../../../docs/presets.md#what-is-sent-whole).
          The other settings work with Python sites too, but were measured with Java clients.
        """);
  }

  private void maskedTopK() {
    page.line(
        """
        ## Top-k under secure aggregation

        The upload includes the votes for positions. The last row has no masks, for comparison.
        """);
    page.header("Setting", "Seeds", "Difference", "Upload", "Download");
    for (String method :
        List.of(Survey.MASKED_TOP_K, Survey.MASKED_ONE_PERCENT, Survey.ONE_PERCENT)) {
      PairedRuns paired = new PairedRuns(runs, Survey.MAIN, method, Survey.FEDAVG, Run::accuracy);
      page.row(
          List.of(
              ConfiguredMethods.cell(Survey.METHODS.keys(method)),
              String.valueOf(paired.seeds().size()),
              Page.bounded(paired.differences()),
              paired.traffic(Run::uplinkBytes),
              paired.traffic(Run::downlinkBytes)));
    }
    page.space();
  }

  private void fedOpt() {
    page.line(
        """
        ## FedOpt by privacy budget and cohort

        Accuracy, and in parentheses the number of seeds. ε protects one record, at δ = 10⁻⁵.
        """);
    page.header("Cohort", "ε = 1", "ε = 3", "ε = 8", "FedAvg");
    for (String scenario : Survey.SILOS) {
      List<String> cells = new ArrayList<>(List.of(scenario));
      Survey.BUDGETS.forEach(method -> cells.add(accuracy(method, scenario)));
      cells.add(accuracy(Survey.FEDAVG, scenario));
      page.row(cells);
    }
    page.space();
  }

  private void lookahead() {
    page.line(
        """
        ## Lookahead

        What [lookahead](../../../docs/presets.md#lookahead) does to `group-stc(1/25)` in both directions, against FedAvg.
        """);
    page.header("`encoding.lookahead`", "Seeds", "Difference", "Upload", "Download");
    for (String method : List.of(Survey.GROUP_STC, Survey.GROUP_STC_AHEAD)) {
      PairedRuns paired = new PairedRuns(runs, Survey.MAIN, method, Survey.FEDAVG, Run::accuracy);
      page.row(
          List.of(
              String.valueOf(method.equals(Survey.GROUP_STC_AHEAD)),
              String.valueOf(paired.seeds().size()),
              Page.bounded(paired.differences()),
              paired.traffic(Run::uplinkBytes),
              paired.traffic(Run::downlinkBytes)));
    }
    page.space();
  }

  private void countedMask() {
    List<Double> differences = runs.differences(Survey.COUNTED_MASK, Survey.FEDAVG, Survey.MAIN);
    if (!differences.isEmpty()) {
      page.line("## Random mask with another rule\n");
      page.header("`aggregation.rule`", "Seeds", "Difference");
      page.line(
          "| `coordinate-count-mean` | %d | %s |\n", differences.size(), Page.bounded(differences));
    }
  }

  private String accuracy(String method, String scenario) {
    List<Double> accuracies = Runs.accuracies(runs.of(method, scenario));
    return accuracies.isEmpty()
        ? "not run"
        : "%s (%d)".formatted(Page.plusMinus("%.1f", accuracies), accuracies.size());
  }

  private void setup() {
    page.line(
        """
        ## Setup

        ```
        ./anabranch experiment survey --seed 1 --where cluster
        ./anabranch experiment survey --seed 2,3,4,5
        python python/benchmarks/shared_low_rank.py survey --seeds 1 2 3 4 5 \\
          --results dev/experiments/src/main/resources/anabranch/experiments/survey/shared-low-rank.json
        ```

        Eight sites share the bundled Fashion-MNIST by `%s`, and all train `mlp` (50,890 parameters) for one
        epoch in each of %d rounds. Other keys have their defaults, and nothing was tuned. `aono` gets equally many updates,
        from sites that take 0.5 to 1 s. FedOpt's silos each have one of ten such shares, and train for half as many rounds
        with batches of 50 and the least noise that the budget allows.\
        """,
        Survey.PARTITION, runs.scale().rounds());
  }
}
