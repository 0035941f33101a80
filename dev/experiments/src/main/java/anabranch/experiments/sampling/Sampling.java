// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.sampling;

import anabranch.experiments.Cell;
import anabranch.experiments.Claim;
import anabranch.experiments.Claim.Kind;
import anabranch.experiments.ConfiguredMethods;
import anabranch.experiments.Cost;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.Experiment;
import anabranch.experiments.FleetWorkload;
import anabranch.experiments.Hyperparameters;
import anabranch.experiments.Measurement;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Run.Point;
import anabranch.experiments.Runs;
import anabranch.experiments.Scale;
import anabranch.experiments.ValidationSplit;
import anabranch.experiments.Workload;
import anabranch.testbed.federation.ExecutionMode;
import anabranch.training.data.FederatedDataset;
import anabranch.training.fleet.FleetClient;
import anabranch.training.model.ModelChoice;
import anabranch.training.torch.TorchTrainer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** What is lost when fewer clients send, or all send more rarely. */
public final class Sampling extends Experiment<SamplingSettings> {

  private static final String PARTITION = "shard(2)";
  private static final int CLIENTS = 20;
  private static final double GOAL = 75;

  /** A run's figure: rounds until {@link #GOAL}; not there if it never comes so far. */
  private static final String ROUNDS_TO_GOAL = "roundsTo75";

  private static final String EVERYONE = "everyone";
  private static final String RANDOM = "random";
  private static final String INNOVATIONS = "ornstein-uhlenbeck";

  /** φ was chosen among the fitted one, 0.9 and 0.98, on the seeds of tuning. */
  private static final String SLOW_DECAY = INNOVATIONS + "-0.98";

  private static final String STEPS = " local steps";

  private static final String ALL = "cohort.size=" + CLIENTS;
  private static final String SOME = "cohort.size=10";

  private static final ConfiguredMethods METHODS =
      new ConfiguredMethods()
          .with(EVERYONE, ALL)
          .with(INNOVATIONS, ALL, "cohort.sampling=ornstein-uhlenbeck(0.3)")
          .with(SLOW_DECAY, ALL, "cohort.sampling=ornstein-uhlenbeck(0.3, 0.98)")
          .with(RANDOM, "cohort.size=6")
          .with(1 + STEPS, SOME, "training.steps=1")
          .with(5 + STEPS, SOME, "training.steps=5")
          .with(20 + STEPS, SOME, "training.steps=20")
          .with(100 + STEPS, SOME, "training.steps=100");

  private static final List<Claim> CLAIMS =
      List.of(
          new Claim(
              "Uploading 30% of the updates loses at most 0.5 points",
              INNOVATIONS, EVERYONE, Kind.AT_MOST_WORSE, 0.5),
          new Claim("It beats random sampling", INNOVATIONS, RANDOM, Kind.AT_MOST_WORSE, 0),
          new Claim(
              "With φ = 0.98, it loses at most 0.5 points",
              SLOW_DECAY,
              EVERYONE,
              Kind.AT_MOST_WORSE,
              0.5));

  public Sampling() {
    super(
        "sampling",
        "Client sampling and local steps",
        "Compare full participation, Ornstein-Uhlenbeck sampling, random sampling and 1"
            + " to 100 local steps. Takes about an hour.",
        SamplingSettings.class,
        new Scale(150, Scale.SHIPPED_SAMPLES),
        new Scale(20, Scale.SHIPPED_SAMPLES),
        new Hyperparameters.Grid(
            List.of(0.02, 0.05, 0.1), List.of(1.0), new Hyperparameters(0.05, 1)));
  }

  @Override
  public List<Cell> cells() {
    List<Cell> cells = new ArrayList<>();
    for (String method : METHODS.names()) {
      int seeds = method.endsWith(STEPS) ? 3 : Cell.CLAIM_SEEDS.size();
      Cell.CLAIM_SEEDS.stream()
          .limit(seeds)
          .forEach(seed -> cells.add(new Cell(method, PARTITION, seed)));
    }
    return cells;
  }

  @Override
  public List<Cell> quickCells() {
    return List.of(EVERYONE, INNOVATIONS, RANDOM).stream()
        .map(method -> new Cell(method, PARTITION, 1))
        .toList();
  }

  @Override
  public SamplingSettings settings(
      Cell cell, Hyperparameters knobs, Scale scale, ExecutionMode where) {
    return new SamplingSettings(
        cell.method(),
        METHODS.keys(cell.method()),
        cell.scenario(),
        cell.seed(),
        scale.rounds(),
        CLIENTS,
        "mlp",
        knobs.learningRate(),
        20,
        // A tenth would leave clients with three batches.
        cell.tunes() ? 0.5 : 1,
        where == ExecutionMode.CLUSTER);
  }

  @Override
  public String tunedAs(String method) {
    return method.equals(SLOW_DECAY) ? INNOVATIONS : method;
  }

  @Override
  public void check(SamplingSettings settings) {
    Measurement.config(settings, settings.keys(), ExecutionMode.NO_BROKER);
  }

  @Override
  public Workload workload(SamplingSettings settings, FederatedDataset data) {
    ValidationSplit part = ValidationSplit.of(data, settings.trainingShare(), settings.seed());
    return new FleetWorkload(
        ModelChoice.of(data, settings.network(), Map.of()),
        FleetClient.sharing(
            new TorchTrainer(),
            part.shares(settings.partition(), settings.clients(), settings.seed())),
        part.measured(),
        settings.keys()) {
      @Override
      public Map<String, Double> figures(List<Point> points) {
        return Point.reaching(points, GOAL)
            .map(point -> Map.of(ROUNDS_TO_GOAL, (double) point.round()))
            .orElse(Map.of());
      }
    };
  }

  @Override
  public List<String> columns() {
    return List.of("method", "seed", "accuracy", "uplinkBytes", ROUNDS_TO_GOAL);
  }

  @Override
  public Map<String, CurvePlot> plots(Runs<SamplingSettings> runs) {
    return Map.of(
        Cost.UPLINK.file(),
        runs.plot(Cost.UPLINK, List.of(EVERYONE, INNOVATIONS, RANDOM), PARTITION));
  }

  @Override
  public void lead(Page page, Runs<SamplingSettings> runs) {
    page.line(
        """
        What it costs when only the sites with the most informative updates upload them (Ribero and Vikalo 2020), or when sites take more local steps.
        """);
  }

  private static double uplink(Runs<SamplingSettings> runs, String method) {
    return Runs.mean(runs.of(method, PARTITION).values(), Run::uplinkBytes);
  }

  @Override
  public void write(Page page, Runs<SamplingSettings> runs, Map<String, CurvePlot> plots) {
    SamplingSettings settings = runs.all().get(0).settings();
    page.line("## Results\n");
    page.header(
        "Method", "Accuracy", "Upload (MB)", Page.format("Rounds to %.0f%%", GOAL), "Settings");
    for (String method : runs.methods(PARTITION)) {
      var row = runs.of(method, PARTITION);
      List<Double> rounds =
          row.values().stream()
              .filter(run -> run.figures().containsKey(ROUNDS_TO_GOAL))
              .map(run -> run.figure(ROUNDS_TO_GOAL))
              .toList();
      page.row(
          List.of(
              method,
              Page.plusMinus("%.1f", Runs.accuracies(row)),
              Page.format("%.0f", uplink(runs, method) / Page.MEGABYTE),
              rounds.size() < row.size() ? Page.NOTHING : Page.plusMinus("%.0f", rounds),
              ConfiguredMethods.cell(METHODS.keys(method))));
    }
    page.space();
    page.images(plots);
    page.space();
    Claim.write(page, CLAIMS, runs, PARTITION);
    page.line(
        """

        ## Setup

        ```
        ./anabranch experiment sampling
        ```

        - %d sites share the bundled Fashion-MNIST by `%s`, and train `%s` for %d rounds with batch size %d.
        - [Tuning](../README.md#how-methods-are-compared) tried the learning rates %s on half of the training images.
          The fixed φ of 0.98 was also chosen on the tuning seeds, so that row had more tuning than the others.\
        """,
        settings.clients(),
        settings.partition(),
        settings.network(),
        settings.rounds(),
        settings.batchSize(),
        Page.join(grid().learningRates()));
  }
}
