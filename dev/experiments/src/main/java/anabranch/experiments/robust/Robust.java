// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.robust;

import anabranch.experiments.Advice;
import anabranch.experiments.AlteredTrainer;
import anabranch.experiments.Cell;
import anabranch.experiments.Cost;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.Experiment;
import anabranch.experiments.Figures;
import anabranch.experiments.FleetWorkload;
import anabranch.experiments.Hyperparameters;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Scale;
import anabranch.experiments.ValidationSplit;
import anabranch.experiments.Workload;
import anabranch.testbed.federation.ExecutionMode;
import anabranch.training.data.FederatedDataset;
import anabranch.training.data.LocalData;
import anabranch.training.fleet.FleetClient;
import anabranch.training.model.ModelChoice;
import anabranch.training.model.ModelDefinition;
import anabranch.training.torch.TorchTrainer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import org.apache.commons.math3.stat.descriptive.SynchronizedDescriptiveStatistics;

/**
 * What ways to aggregate make of it when 2 of 10 clients are hostile, and what they cost when none
 * is.
 */
public final class Robust extends Experiment<RobustSettings> {

  /** Behind the number of hostile clients in the name of a scenario. */
  static final String HOSTILE = " hostile";

  private static final String NONE = 0 + HOSTILE;
  private static final String SOME = 2 + HOSTILE;

  private static final String FEDAVG = "aggregation.rule=weighted-mean";
  private static final String CLIPPING_KEY = "aggregation.clipping=";

  /**
   * The limit is three times the median norm in the trial, the least multiple that fewer than one
   * honest update in twenty reached there, see {@link #TRIAL}.
   */
  private static final String CLIPPING = CLIPPING_KEY + "norm(1.5)";

  private static final List<String> METHODS =
      List.of(
          FEDAVG,
          "aggregation.rule=median",
          "aggregation.rule=trimmed-mean(0.2)",
          CLIPPING,
          "aggregation.selection=krum(2)",
          "aggregation.selection=multi-krum(2, 6)",
          "aggregation.selection=geometric-median");

  /** Tells how large updates of honest clients are, with a seed that the table does not have. */
  private static final Cell TRIAL = new Cell(FEDAVG, NONE, 101);

  /** Figures of a run: median L2 norm of honest clients' changes, and what 95 % are below. */
  private static final String USUAL_NORM = "usualNorm";

  private static final String LARGE_NORM = "largeNorm";

  /** What hostile clients multiply the change of every element with. */
  private static final int FACTOR = -10;

  public Robust() {
    super(
        "robust",
        "Robust aggregation",
        "Compare robust aggregation methods with and without 2 Byzantine clients out of"
            + " 10. Takes a few minutes.",
        RobustSettings.class,
        new Scale(20, Scale.SHIPPED_SAMPLES),
        new Scale(10, Scale.SHIPPED_SAMPLES),
        Hyperparameters.Grid.untuned(0.1));
  }

  @Override
  public List<Cell> cells() {
    return cells(METHODS, List.of(1L, 2L, 3L));
  }

  @Override
  public List<Cell> quickCells() {
    return cells(METHODS.subList(0, 4), List.of(1L));
  }

  private static List<Cell> cells(List<String> methods, List<Long> seeds) {
    List<Cell> cells = new ArrayList<>(List.of(TRIAL));
    for (String method : methods) {
      for (String scenario : List.of(NONE, SOME)) {
        seeds.forEach(seed -> cells.add(new Cell(method, scenario, seed)));
      }
    }
    return cells;
  }

  @Override
  public RobustSettings settings(
      Cell cell, Hyperparameters knobs, Scale scale, ExecutionMode where) {
    return new RobustSettings(
        cell.method(),
        Integer.parseInt(cell.scenario().replace(HOSTILE, "")),
        cell.seed(),
        scale.rounds(),
        10,
        "dirichlet(0.5)",
        "mlp",
        knobs.learningRate(),
        64,
        where == ExecutionMode.CLUSTER);
  }

  @Override
  public Workload workload(RobustSettings settings, FederatedDataset data) {
    ValidationSplit part = ValidationSplit.of(data, 1, settings.seed());
    TorchTrainer trainer = new TorchTrainer();
    var norms = new SynchronizedDescriptiveStatistics();
    List<FleetClient> clients = new ArrayList<>();
    for (LocalData share : part.shares(settings.partition(), settings.clients(), settings.seed())) {
      boolean hostile = clients.size() < settings.hostile();
      clients.add(
          new FleetClient(
              new AlteredTrainer(
                  trainer.on(share),
                  change -> {
                    if (hostile) {
                      change.scale(FACTOR);
                    } else {
                      norms.addValue(change.norm());
                    }
                  }),
              0));
    }
    ModelDefinition model = ModelChoice.of(data, settings.network(), Map.of());
    List<String> keys = new ArrayList<>();
    if (!settings.method().startsWith(CLIPPING_KEY)) {
      // Every other way is shown by itself, without the bounds that are the default.
      keys.add(CLIPPING_KEY + "none");
    }
    keys.add(settings.method());
    keys.add("cohort.size=" + settings.clients());
    keys.add("cohort.min-available=" + settings.clients());
    keys.add("training.batch-size=" + settings.batchSize());
    return new FleetWorkload(model, clients, part.measured(), keys) {
      /** It counts as guessing. */
      @Override
      public OptionalDouble accuracyOfDiverged() {
        return OptionalDouble.of(100.0 / model.classes());
      }

      @Override
      public Map<String, Double> figures(List<Run.Point> points) {
        return Map.of(USUAL_NORM, norms.getPercentile(50), LARGE_NORM, norms.getPercentile(95));
      }
    };
  }

  @Override
  public List<String> columns() {
    return List.of("method", "hostile", "seed", "accuracy");
  }

  @Override
  public void lead(Page page, Runs<RobustSettings> runs) {
    page.line(
        """
        How [robust rules](../../../docs/aggregation.md) hold up when 2 of 10 sites attack. Effects are relative to FedAvg without an attack.
        """);
  }

  @Override
  public Advice advice(Runs<RobustSettings> runs) {
    Advice advice = new Advice();
    recommend(advice, runs, "Known number of attackers", "aggregation.selection=multi-krum(2, 6)");
    recommend(advice, runs, "Unknown number", "aggregation.selection=geometric-median");
    recommend(advice, runs, "No ND4J on the cluster", "aggregation.rule=trimmed-mean(0.2)");
    return advice;
  }

  private static void recommend(
      Advice advice, Runs<RobustSettings> runs, String situation, String method) {
    List<Double> attacked =
        Runs.differences(runs.of(method, SOME), runs.of(FEDAVG, NONE), Cost.ROUNDS);
    advice.choose(
        situation,
        "`" + method.replace("=", ": ") + "`",
        "%+.1f points without an attack and %+.1f with it",
        new Figures<>(runs, NONE).difference(method, FEDAVG),
        Figures.average(attacked, difference -> difference));
  }

  @Override
  public void write(Page page, Runs<RobustSettings> runs, Map<String, CurvePlot> plots) {
    page.line("## Results\n");
    page.header("Setting", "No attack", "2 Byzantine sites");
    for (String method : runs.methods(SOME)) {
      var none = runs.of(method, NONE);
      var some = runs.of(method, SOME);
      page.row(
          List.of(
              "`" + method.replace("=", ": ") + "`",
              Page.plusMinus("%.1f", Runs.accuracies(none)),
              Page.plusMinus("%.1f", Runs.accuracies(some))));
    }
    RobustSettings settings = runs.all().get(0).settings();
    page.line(
        """

        ## Setup

        ```
        ./anabranch experiment robust
        ```

        - %d sites share the bundled Fashion-MNIST by `%s`. All train `%s` for one epoch in each of %d rounds, with
          batch size %d and an untuned learning rate of %s. The [seeds](../README.md#how-methods-are-compared) are %s.
        - A Byzantine site trains normally and multiplies its delta by %d. No other attack was measured.
          A run that diverges counts as random guessing.
        - The clipping limit is about three times the median norm of honest updates.\
        """,
        settings.clients(),
        settings.partition(),
        settings.network(),
        settings.rounds(),
        settings.batchSize(),
        settings.learningRate(),
        Page.join(runs.of(FEDAVG, SOME).keySet()),
        FACTOR);
  }
}
