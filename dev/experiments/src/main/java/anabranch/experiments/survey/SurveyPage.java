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
      The 13 references of a survey on communication in federated learning, the survey's own two schemes, and SCALEFL. The
      13 were rebuilt from abstracts, public code and the survey's descriptions, so the last column may be incomplete.""";

  void write() {
    systems();
    maskedTopK();
    fedOpt();
    lookahead();
    setup();
  }

  private void systems() {
    page.header(
        "System",
        "Setting",
        "Clients",
        "Experiment",
        "Seeds",
        "Rounds on Flink",
        "Accuracy / FedAvg",
        "Difference",
        "Upload (MB)",
        "Download (MB)",
        "Differences from the paper");
    for (SurveyRow row : SurveyRow.ALL) {
      PairedRuns paired = row.paired(runs);
      boolean ran = !paired.seeds().isEmpty();
      String experiment = row.source().experiment().name();
      page.row(
          List.of(
              row.system(),
              ConfiguredMethods.cell(row.setting()),
              "Java, Python",
              row.isOwn() ? "[below](#setup)" : "[%s](%1$s.md)".formatted(experiment),
              ran ? String.valueOf(paired.seeds().size()) : "not run",
              ran ? roundsOnFlink(paired) : Page.NOTHING,
              ran
                  ? Page.format(
                      "%.1f / %.1f",
                      Runs.mean(paired.scores(paired.method()), score -> score),
                      Runs.mean(paired.scores(paired.baseline()), score -> score))
                  : Page.NOTHING,
              Page.bounded(paired.differences()),
              paired.traffic(Run::uplinkBytes),
              paired.traffic(Run::downlinkBytes),
              row.differences()));
    }
    page.row(SharedLowRankRow.published().cells());
    page.moveColumns(
        1,
        "Clients",
        "Experiment",
        "Rounds on Flink",
        "Accuracy / FedAvg",
        "Differences from the paper");
    page.line(
        """

        - Each row is [paired](README.md#how-methods-are-compared) with dense FedAvg in its own experiment, so rows of
          different experiments are not comparable. For signSGD, Magnússon and LAQ, FedAvg takes one step per round.
        - LotteryFL and personalized top-k score personal models. [Fine-tuned FedAvg](personal.md) is a stronger baseline.
        - Percentages are of FedAvg's bytes, and exclude the unmasking servers.
        - Seed 1 ran through Kafka and Flink. A shorter run there only shows that the setting works, and is in no figure.
        - Shared low rank and its FedAvg ran with Python sites, and count the bytes of the updates' payloads.
          They used release 0.4. The preset now [sends this network whole](../presets.md#what-is-sent-whole), which takes a computed 0.29 of FedAvg's upload.
        - The other figures come from Java clients. `SurveyPythonITCase` trains Python clients with each setting, except SCALEFL
          (`test_simulate_stages.py`) and FedOpt (`test_simulate_sparse.py`).""");
    List<Double> counted = runs.differences(Survey.COUNTED_MASK, Survey.FEDAVG, Survey.MAIN);
    if (!counted.isEmpty()) {
      page.line(
          "- With `aggregation.rule: coordinate-count-mean`, the random mask's difference is %s points (seeds: %d).",
          Page.plusMinus("%+.1f", counted), counted.size());
    }
    page.space();
  }

  private static String roundsOnFlink(PairedRuns paired) {
    int rounds = paired.clusterRun().map(run -> run.settings().rounds()).orElse(0);
    return rounds == paired.rounds() ? "" + rounds : "%d of %d".formatted(rounds, paired.rounds());
  }

  private void maskedTopK() {
    page.line(
        """
        ## Top-k under secure aggregation

        The upload includes the votes for positions. The last row has no masks, for comparison.
        """);
    page.header("Setting", "Seeds", "Difference", "Upload (MB)", "Download (MB)");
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

        What [lookahead](../presets.md#lookahead) does to `group-stc(1/25)` in both directions, against FedAvg.
        """);
    page.header("`encoding.lookahead`", "Seeds", "Difference", "Upload (MB)", "Download (MB)");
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

        Eight clients share the bundled Fashion-MNIST by `%s`, and all train `mlp` (50,890 parameters) for one
        epoch in each of %d rounds. Other keys have their defaults, and nothing was tuned. `aono` gets equally many updates,
        from clients that take 0.5 to 1 s. FedOpt's silos each have one of ten such shares, and train for half as many rounds
        with batches of 50 and the least noise that the budget allows.""",
        Survey.PARTITION, runs.scale().rounds());
  }
}
