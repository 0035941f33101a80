// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.method;

import anabranch.experiments.Cell;
import anabranch.experiments.ConfiguredSettings;
import anabranch.experiments.Cost;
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
import anabranch.training.data.FederatedDataset;
import anabranch.training.data.Hospital;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A model for each client, beside training alone and beside FedAvg with one local epoch after it.
 */
public final class Personal extends Experiment<ConfiguredSettings> {

  static final String FEDAVG = "fedavg";
  static final String TOP_K = "top-k";
  static final String RESIDUAL = "personal-residual";

  private static final String TUNED = TunedComparison.SCENARIO;
  private static final String IMAGES = "dirichlet(0.5)";
  private static final String ADMISSION = "admission";
  private static final String COST = "cost";
  private static final List<String> UNTUNED = List.of(IMAGES, ADMISSION, COST);

  private static final List<String> CLAIMED =
      List.of(FEDAVG, RESIDUAL, PersonalWorkload.ALONE, TOP_K, "personal-top-k");

  /** These run with two seeds. */
  private static final List<String> OTHERS = List.of("ditto", "local-head", "lotteryfl", "admm");

  private static final int CLIENTS = 40;
  private static final int SITES = 6;

  public Personal() {
    super(
        "personal",
        "Personalization",
        "Compare personalized and pruned models on images and on the RAND data. Takes"
            + " an hour.",
        ConfiguredSettings.class,
        new Scale(30, Scale.SHIPPED_SAMPLES),
        new Scale(10, Scale.SHIPPED_SAMPLES),
        TunedComparison.GRID);
  }

  @Override
  public List<Cell> cells() {
    List<Cell> cells = new ArrayList<>();
    for (long seed : Cell.CLAIM_SEEDS) {
      TunedComparison.METHODS.forEach(method -> cells.add(new Cell(method, TUNED, seed)));
    }
    for (long seed : Cell.CLAIM_SEEDS) {
      for (String scenario : UNTUNED) {
        Stream.concat(CLAIMED.stream(), seed <= 2 ? OTHERS.stream() : Stream.of())
            .forEach(method -> cells.add(new Cell(method, scenario, seed)));
      }
    }
    return cells;
  }

  @Override
  public List<Cell> quickCells() {
    return cells().subList(0, 3);
  }

  @Override
  public List<String> tunedMethods() {
    return TunedComparison.METHODS;
  }

  @Override
  public Run<ConfiguredSettings> judged(Run<ConfiguredSettings> run) {
    return run.settings().scenario().equals(TUNED)
        ? run.by(PersonalWorkload.usedModel(run.settings().method()))
        : run;
  }

  @Override
  public ConfiguredSettings settings(
      Cell cell, Hyperparameters knobs, Scale scale, ExecutionMode where) {
    boolean tuned = cell.scenario().equals(TUNED);
    if (!tuned && !UNTUNED.contains(cell.scenario())) {
      throw new IllegalArgumentException(
          "there is no scenario '%s'; choose %s or one of %s"
              .formatted(cell.scenario(), TUNED, UNTUNED));
    }
    boolean images = hasImages(cell.scenario());
    int clients = images ? CLIENTS : SITES;
    List<String> keys =
        new ArrayList<>(List.of("cohort.size=" + clients, "cohort.min-available=" + clients));
    keys.add(
        switch (cell.method()) {
          case PersonalWorkload.ALONE -> "training.method=" + FEDAVG;
          case TOP_K -> "encoding.preset=top-k(0.1, f16)";
          default -> "training.method=" + cell.method();
        });
    if (tuned) {
      String second = TunedComparison.secondParameter(cell.method(), knobs.strength());
      keys.removeIf(key -> key.startsWith(second.substring(0, second.indexOf('=') + 1)));
      keys.add(second);
    }
    keys.addAll(images ? List.of() : List.of("training.batch-size=64", "training.momentum=0.9"));
    return new ConfiguredSettings(
        cell.method(),
        keys,
        cell.scenario(),
        cell.seed(),
        images ? scale.rounds() : (2 * scale.rounds() + 4) / 5,
        (tuned ? knobs : grid().usual()).learningRate(),
        where);
  }

  private static boolean hasImages(String scenario) {
    return scenario.equals(TUNED) || scenario.equals(IMAGES);
  }

  @Override
  public Workload workload(ConfiguredSettings settings, FederatedDataset images)
      throws IOException {
    if (hasImages(settings.scenario())) {
      ValidationSplit part =
          ValidationSplit.of(images, settings.cell().tunes() ? 0.5 : 1, settings.seed());
      return new PersonalWorkload(
          settings, part.shares(IMAGES, CLIENTS, settings.seed()), part.measured());
    }
    Hospital years = settings.scenario().equals(COST) ? Hospital.byCost() : Hospital.shipped();
    return new PersonalWorkload(
        settings,
        new ValidationSplit(years.train(), years.test()).shares("natural", SITES, settings.seed()),
        years.test());
  }

  @Override
  public List<String> columns() {
    return List.of(
        "method",
        "scenario",
        "seed",
        "accuracy",
        PersonalWorkload.PERSONAL,
        PersonalWorkload.COMMON,
        "uplinkBytes");
  }

  /**
   * Of a method's personal models over the one of the three plain ways that is best in the mean.
   */
  private static List<Double> gains(Runs<ConfiguredSettings> runs, String method, String scenario) {
    return Stream.of(
            Map.entry(FEDAVG, PersonalWorkload.PERSONAL),
            Map.entry(FEDAVG, PersonalWorkload.COMMON),
            Map.entry(PersonalWorkload.ALONE, PersonalWorkload.PERSONAL))
        .map(plain ->
            runs.of(method, scenario).entrySet().stream()
                .flatMap(run ->
                    runs.of(new Cell(plain.getKey(), scenario, run.getKey())).stream()
                        .map(other ->
                            run.getValue().figures().get(PersonalWorkload.PERSONAL)
                                - other.figures().get(plain.getValue())))
                .toList())
        .filter(gains -> !gains.isEmpty())
        .min(Comparator.comparingDouble(gains -> Runs.mean(gains, gain -> gain)))
        .orElse(List.of());
  }

  @Override
  public void lead(Page page, Runs<ConfiguredSettings> runs) {
    page.line(
        """
        [Personal models](../../../docs/methods.md#personal-models) compared with a global model, local training and fine-tuning. Each site is tested on its own kind of data.
        """);
  }

  @Override
  public Map<String, CurvePlot> plots(Runs<ConfiguredSettings> runs) {
    return runs.scenarios().contains(IMAGES)
        ? Map.of("common", runs.plot(Cost.ROUNDS, runs.methods(IMAGES), IMAGES))
        : Map.of();
  }

  @Override
  public void write(Page page, Runs<ConfiguredSettings> runs, Map<String, CurvePlot> plots) {
    new TunedComparison(runs).write(page);
    page.line(
        """
        ## Default settings

        The first table gives the gain of each method's personal models over the best of three baselines: FedAvg's global model, that model
        after a site's last local epoch, and local training (`alone`). Scores are those of the last round, at a learning rate of %s.
        """,
        grid().usual().learningRate());
    page.header("Method", "Seeds", "Images", "`admission`", "`cost`");
    List<String> methods =
        UNTUNED.stream()
            .flatMap(scenario -> runs.methods(scenario).stream())
            .distinct()
            .filter(method -> !method.equals(FEDAVG))
            .toList();
    for (String method : methods) {
      List<List<Double>> gains =
          UNTUNED.stream().map(scenario -> gains(runs, method, scenario)).toList();
      page.line(
          "| `%s` | %s | %s |",
          method,
          Page.join(gains.stream().map(List::size).distinct().toList()),
          gains.stream().map(Page::bounded).collect(Collectors.joining(" | ")));
    }
    page.space();
    page.header("On images", "Global model versus FedAvg's", "Upload (MB)");
    for (String method : runs.methods(IMAGES)) {
      if (!method.equals(PersonalWorkload.ALONE)) {
        page.line(
            "| `%s` | %s | %.1f |",
            method,
            method.equals(FEDAVG)
                ? Page.NOTHING
                : Page.bounded(runs.differences(method, FEDAVG, IMAGES)),
            Runs.mean(runs.of(method, IMAGES).values(), Run::uplinkBytes) / Page.MEGABYTE);
      }
    }
    page.space();
    page.images(plots);
    page.line(
        """

        ## Setup

        ```
        ./anabranch experiment personal --tune
        ./anabranch experiment personal
        ```

        - Images: 40 sites share Fashion-MNIST by `%s`, and train for %d rounds. Scores are means over sites, [paired by seed](../README.md#how-methods-are-compared).
        - Tables: the six [RAND study sites](../../../docs/data.md#hospital) train for two fifths as many rounds.
          `admission` is scored by AUC, and `cost` by accuracy over five classes. On `cost`, `lotteryfl` never starts to prune.
        - `personal-residual` was designed on held-out training images, and the default `own` of `personal-top-k` was chosen after a result on seed 1.
          Both had more tuning than the other methods.
        """,
        IMAGES, runs.scale().rounds());
    runs.tellTwins(page);
  }
}
