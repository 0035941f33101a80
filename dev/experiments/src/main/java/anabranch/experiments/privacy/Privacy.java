// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.privacy;

import anabranch.experiments.Cell;
import anabranch.experiments.ConfiguredMethods;
import anabranch.experiments.ConfiguredSettings;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.Experiment;
import anabranch.experiments.Hyperparameters;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Scale;
import anabranch.experiments.ValidationSplit;
import anabranch.experiments.Workload;
import anabranch.testbed.federation.ExecutionMode;
import anabranch.testbed.federation.Pace;
import anabranch.training.data.DatasetCatalog;
import anabranch.training.data.FederatedDataset;
import anabranch.training.data.LocalData;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** Each protection and each kind of noise beside the plain run of the same clients. */
public final class Privacy extends Experiment<ConfiguredSettings> {

  /**
   * Who trains together.
   *
   * @param share of the table's rounds
   * @param keys that all its methods have
   */
  private record Scenario(
      String name,
      int clients,
      String partition,
      double share,
      List<String> keys,
      List<String> methods) {}

  private static final String PLAIN = "plain";
  private static final String HOSPITALS = "six hospitals";
  private static final String EPSILON = ProtectedWorkload.EPSILON;
  private static final String KIND = "protection.kind=";
  private static final String MASKED = KIND + "masked";
  private static final String INSIDE = "noise.by=training";

  private static final ConfiguredMethods METHODS =
      new ConfiguredMethods()
          .with(PLAIN)
          .with("sealed", KIND + "sealed")
          .with("masked", MASKED)
          .with("safer", MASKED, "privacy.preset=safer")
          .with("encrypted", KIND + "encrypted")
          .with(
              "masked-sixth",
              MASKED,
              "encoding.preset=subsample(1/6)",
              "protection.bits=14",
              "model.max-exponent.parameters=4")
          .with(
              "noise-by-job",
              "noise.by=job",
              "noise.multiplier=2",
              "noise.clip=0.5",
              "noise.epsilon=8")
          .with("records-8", INSIDE, "noise.epsilon=8")
          .with("records-5", INSIDE, "noise.epsilon=5", "noise.clip=4")
          .with("records-3", INSIDE, "noise.epsilon=3");

  private static final List<Scenario> SCENARIOS =
      List.of(
          new Scenario(
              "twenty clients",
              20,
              "dirichlet(0.5)",
              1,
              List.of("cohort.size=10"),
              List.of(PLAIN, "sealed", "masked", "safer", "encrypted")),
          new Scenario(
              HOSPITALS,
              6,
              "natural",
              0.3,
              List.of("cohort.size=6", "training.batch-size=64", "training.momentum=0.9"),
              List.of(PLAIN, "masked-sixth", "records-8", "records-3")),
          new Scenario(
              "ten silos",
              10,
              "iid",
              0.75,
              List.of("cohort.size=10", "training.batch-size=50"),
              List.of(PLAIN, "records-5")),
          new Scenario(
              "a thousand clients",
              1000,
              "iid",
              1,
              List.of("cohort.size=250", "training.steps=5", "training.batch-size=12"),
              List.of(PLAIN, "noise-by-job")));

  public Privacy() {
    super(
        "privacy",
        "The cost of privacy",
        "Measure the accuracy cost of secure aggregation, encryption and differential"
            + " privacy. Takes half an hour.",
        ConfiguredSettings.class,
        new Scale(40, Scale.SHIPPED_SAMPLES),
        new Scale(10, Scale.SHIPPED_SAMPLES),
        Hyperparameters.Grid.untuned(0.05));
  }

  private static Scenario scenario(String name) {
    return SCENARIOS.stream()
        .filter(each -> each.name().equals(name))
        .findFirst()
        .orElseThrow(() ->
            new IllegalArgumentException(
                "there is no scenario '%s', only %s"
                    .formatted(name, SCENARIOS.stream().map(Scenario::name).toList())));
  }

  @Override
  public List<Cell> cells() {
    List<Cell> cells = new ArrayList<>();
    for (long seed : Cell.CLAIM_SEEDS.subList(0, 3)) {
      SCENARIOS.forEach(scenario ->
          scenario.methods().forEach(method -> cells.add(new Cell(method, scenario.name(), seed))));
    }
    return cells;
  }

  @Override
  public List<Cell> quickCells() {
    return cells().subList(0, SCENARIOS.get(0).methods().size());
  }

  @Override
  public ConfiguredSettings settings(
      Cell cell, Hyperparameters knobs, Scale scale, ExecutionMode where) {
    Scenario scenario = scenario(cell.scenario());
    List<String> keys =
        Stream.concat(scenario.keys().stream(), METHODS.keys(cell.method()).stream()).toList();
    return new ConfiguredSettings(
        cell.method(),
        keys,
        cell.scenario(),
        cell.seed(),
        (int) Math.ceil(scenario.share() * scale.rounds()),
        knobs.learningRate(),
        where);
  }

  @Override
  public Workload workload(ConfiguredSettings settings, FederatedDataset images)
      throws IOException {
    Scenario scenario = scenario(settings.scenario());
    FederatedDataset data =
        scenario.name().equals(HOSPITALS) ? DatasetCatalog.HOSPITAL.open(Optional.empty()) : images;
    List<LocalData> shares =
        ValidationSplit.of(data, 1, settings.seed())
            .shares(scenario.partition(), scenario.clients(), settings.seed());
    return ProtectedWorkload.of(
        settings, settings.configuration(), data, shares, data.test(), Pace.AT_ONCE);
  }

  @Override
  public List<String> columns() {
    return List.of(
        "method", "scenario", "seed", "accuracy", EPSILON, "uplinkBytes", "downlinkBytes");
  }

  @Override
  public void lead(Page page, Runs<ConfiguredSettings> runs) {
    page.line(
        """
        What each [protection](../../../docs/privacy.md) costs in accuracy and traffic. [Published systems](survey.md) has the other values of `privacy.preset`.
        """);
  }

  @Override
  public void write(Page page, Runs<ConfiguredSettings> runs, Map<String, CurvePlot> plots) {
    page.header(
        "Scenario", "Settings", "Seeds", "Accuracy", "Versus plain", "ε", "Upload, download");
    for (String scenario : runs.scenarios()) {
      var plain = runs.of(PLAIN, scenario).values();
      for (String method : plain.isEmpty() ? List.<String>of() : runs.methods(scenario)) {
        var row = runs.of(method, scenario);
        Double epsilon = row.firstEntry().getValue().figures().get(EPSILON);
        page.line(
            "| %s | %s | %d | %.2f | %s | %s | %.3f, %.3f |",
            scenario,
            method.equals(PLAIN) ? PLAIN : ConfiguredMethods.cell(METHODS.keys(method)),
            row.size(),
            Runs.mean(row.values(), Run::accuracy),
            method.equals(PLAIN)
                ? Page.NOTHING
                : Page.bounded(runs.differences(method, PLAIN, scenario)),
            epsilon == null ? Page.NOTHING : Page.format("%.2f", epsilon),
            Runs.mean(row.values(), Run::uplinkBytes) / Runs.mean(plain, Run::uplinkBytes),
            Runs.downlinkBytes(row.values()) / Runs.downlinkBytes(plain));
      }
    }
    page.line(
        """

        Traffic is relative to the plain run, and excludes the unmasking servers. ε is the largest of any site, at δ = 10⁻⁵.
        Runs are [paired by seed](../README.md#how-methods-are-compared).

        ## Setup

        ```
        ./anabranch experiment privacy
        ```

        The "hospitals" are the six [RAND study sites](../../../docs/data.md#hospital), scored by AUC; the other scenarios use
        Fashion-MNIST. Nothing was tuned: the network is `mlp` and the learning rate %s. DP-SGD uses the smallest
        noise multiplier that the budget allows. Noise is not seeded, so a repeated run with noise differs slightly.
        """,
        grid().usual().learningRate());
    for (Scenario scenario : SCENARIOS) {
      page.line(
          "- %s: `%s`, %.0f rounds, %s",
          scenario.name(),
          scenario.partition(),
          Math.ceil(scenario.share() * runs.scale().rounds()),
          ConfiguredMethods.cell(scenario.keys()));
    }
  }
}
