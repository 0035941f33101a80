// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.method;

import anabranch.experiments.Advice;
import anabranch.experiments.Cell;
import anabranch.experiments.ConfiguredSettings;
import anabranch.experiments.Cost;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.ExecutionMode;
import anabranch.experiments.Experiment;
import anabranch.experiments.Figures;
import anabranch.experiments.Hyperparameters;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Scale;
import anabranch.experiments.ValidationSplit;
import anabranch.experiments.Workload;
import anabranch.training.data.FederatedDataset;
import anabranch.training.data.Hospital;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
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

  private static List<Double> figures(Map<Long, Run<ConfiguredSettings>> row, String figure) {
    return row.values().stream().map(run -> run.figures().get(figure)).toList();
  }

  /**
   * Of a method's personal models over the one of the three plain ways that is best in the mean.
   */
  private static List<Double> gains(Runs<ConfiguredSettings> runs, String method, String scenario) {
    return Stream.of(
            Map.entry(FEDAVG, PersonalWorkload.PERSONAL),
            Map.entry(FEDAVG, PersonalWorkload.COMMON),
            Map.entry(PersonalWorkload.ALONE, PersonalWorkload.PERSONAL))
        .map(
            plain ->
                runs.of(method, scenario).entrySet().stream()
                    .flatMap(
                        run ->
                            runs.of(new Cell(plain.getKey(), scenario, run.getKey())).stream()
                                .map(
                                    other ->
                                        run.getValue().figures().get(PersonalWorkload.PERSONAL)
                                            - other.figures().get(plain.getValue())))
                    .toList())
        .filter(gains -> !gains.isEmpty())
        .min(Comparator.comparingDouble(gains -> Runs.mean(gains, gain -> gain)))
        .orElse(List.of());
  }

  /** The tuned comparison if it is complete, and otherwise the one with default settings. */
  private static ResidualGains headline(Runs<ConfiguredSettings> runs) {
    return new ResidualGains(runs, new TunedComparison(runs).isComplete() ? TUNED : IMAGES);
  }

  private static List<Double> overFineTuned(ResidualGains gains) {
    return gains.over(
        FEDAVG,
        gains.scenario().equals(TUNED)
            ? new TunedComparison(gains.runs()).fineTunedFedAvg()
            : PersonalWorkload.PERSONAL);
  }

  private static List<List<Double>> overBaselines(ResidualGains gains) {
    return List.of(
        gains.over(TOP_K),
        gains.over(FEDAVG),
        gains.over(PersonalWorkload.ALONE),
        overFineTuned(gains));
  }

  @Override
  public Optional<String> conclusion(Runs<ConfiguredSettings> runs) {
    ResidualGains gains = headline(runs);
    List<List<Double>> over = overBaselines(gains);
    if (over.stream().anyMatch(List::isEmpty)) {
      return Optional.empty();
    }
    return Optional.of(
        (gains.scenario().equals(TUNED) ? "After equal tuning" : "With default settings")
            + Page.format(
                " on non-IID images, `personal-residual` differs from plain top-k by %s points, from"
                    + " FedAvg by %s, from local training by %s, and from fine-tuned FedAvg by %s."
                    + " Fine-tuning can be more accurate if its learning rate is tuned separately.",
                over.stream().map(each -> Page.plusMinus("%+.2f", each)).toArray()));
  }

  @Override
  public Map<String, CurvePlot> plots(Runs<ConfiguredSettings> runs) {
    return runs.scenarios().contains(IMAGES)
        ? Map.of("common", runs.plot(Cost.ROUNDS, runs.methods(IMAGES), IMAGES))
        : Map.of();
  }

  @Override
  public Advice advice(Runs<ConfiguredSettings> runs) {
    var images = new Figures<>(runs, IMAGES);
    ResidualGains gains = headline(runs);
    double overFedAvg = Figures.average(gains.over(FEDAVG), gain -> gain);
    double overFineTuned = Figures.average(overFineTuned(gains), gain -> gain);
    return new Advice()
        .choose(
            "A model per site, with slow links",
            "`training.method: personal-residual`",
            "%+.1f points over the global model of FedAvg, without extra training",
            overFedAvg)
        .choose(
            "Sites can fine-tune afterwards",
            "FedAvg or top-k, then one local epoch",
            "%+.1f points with FedAvg; tune the epoch's learning rate",
            overFedAvg - overFineTuned)
        .claim(
            "Personalized top-k",
            "More accurate on non-IID data, with a tenth of the traffic",
            "%+.1f points and %.0f times less upload than FedAvg; downloads stay dense",
            overFedAvg,
            new Figures<>(runs, gains.scenario()).uplinkRatio(FEDAVG, RESIDUAL))
        .claim(
            "LotteryFL",
            "Better personal models with less traffic",
            "%.0f%% of the upload, %+.1f points",
            100 * images.uplinkRatio("lotteryfl", FEDAVG),
            Figures.average(gains(runs, "lotteryfl", IMAGES), gain -> gain));
  }

  @Override
  public void write(Page page, Runs<ConfiguredSettings> runs, Map<String, CurvePlot> plots) {
    new TunedComparison(runs).write(page);
    page.line(
        """
        ## Default settings

        Scores are those of the last round, at a learning rate of %s. The fine-tuned or personal model of `fedavg` and
        `top-k` is the result of a client's last local epoch. `personal-residual` gains these points over the baselines:
        """,
        grid().usual().learningRate());
    page.header("Data", "Seeds", "Plain top-k", "FedAvg", "Local training", "Fine-tuned FedAvg");
    for (String scenario : UNTUNED) {
      page.line(
          "| %s | %d | %s |",
          scenario,
          runs.of(RESIDUAL, scenario).size(),
          overBaselines(new ResidualGains(runs, scenario)).stream()
              .map(Page::bounded)
              .collect(Collectors.joining(" | ")));
    }
    page.line(
        "\nBelow, the best baseline is either model of `fedavg`, or local training (`alone`).\n");
    page.header(
        "Data",
        "Method",
        "Personal model",
        "Global model",
        "Personal versus best baseline",
        "Global versus FedAvg, all test data",
        "Upload (MB)");
    for (String scenario : UNTUNED) {
      for (String method : runs.methods(scenario)) {
        var row = runs.of(method, scenario);
        boolean alone = method.equals(PersonalWorkload.ALONE);
        page.row(
            List.of(
                scenario,
                Page.format("%s (seeds: %d)", method, row.size()),
                Page.plusMinus("%.2f", figures(row, PersonalWorkload.PERSONAL)),
                alone
                    ? Page.NOTHING
                    : Page.plusMinus("%.2f", figures(row, PersonalWorkload.COMMON)),
                Page.bounded(gains(runs, method, scenario)),
                alone || method.equals(FEDAVG)
                    ? Page.NOTHING
                    : Page.bounded(runs.differences(method, FEDAVG, scenario)),
                alone
                    ? Page.NOTHING
                    : Page.format(
                        "%.2f", Runs.mean(row.values(), Run::uplinkBytes) / Page.MEGABYTE)));
      }
    }
    page.line(
        """

        ## Setup

        ```
        ./anabranch experiment personal --tune
        ./anabranch experiment personal
        ```

        - Images: 40 clients train on Fashion-MNIST for %d rounds, and each is tested on its own label mix.
        - Tables: the six [RAND study sites](../data.md#hospital) train for two fifths as many rounds, and each is
          tested on its own people. `admission` is scored by AUC, and `cost` by accuracy over five classes.
        - Scores are means over clients; see the [methodology](README.md#how-methods-are-compared).
        - The form of `personal-residual` and its default `scale` were chosen on held-out training images, so it had more tuning
          than the other methods.
        - The default `own` of `personal-top-k` was lowered from 0.5 after that value lost 0.65 points on seed 1 and smaller
          ones did better on two other seeds.
        - On `cost`, no site reaches the accuracy of 0.5 at which `lotteryfl` starts to prune, so that row is plain FedAvg.

        The plot shows the global models with default settings.
        """,
        runs.scale().rounds());
    page.images(plots);
    page.space();
    runs.tellTwins(page);
  }
}
