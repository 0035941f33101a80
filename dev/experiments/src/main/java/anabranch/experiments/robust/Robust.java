// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.robust;

import anabranch.experiments.Advice;
import anabranch.experiments.AlteredTrainer;
import anabranch.experiments.Cell;
import anabranch.experiments.Cost;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.ExecutionMode;
import anabranch.experiments.Experiment;
import anabranch.experiments.FleetWorkload;
import anabranch.experiments.Hyperparameters;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Scale;
import anabranch.experiments.ValidationSplit;
import anabranch.experiments.Workload;
import anabranch.training.data.FederatedDataset;
import anabranch.training.data.LocalData;
import anabranch.training.fleet.FleetClient;
import anabranch.training.model.ModelChoice;
import anabranch.training.model.ModelDefinition;
import anabranch.training.torch.TorchTrainer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.stream.Collectors;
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

  /** Points below plain averaging without hostile clients that still count as unharmed. */
  private static final double UNHARMED = 3;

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
  public Optional<String> conclusion(Runs<RobustSettings> runs) {
    double reference = mean(runs, FEDAVG, NONE);
    double harmed = mean(runs, FEDAVG, SOME);
    if (reference == 0 || harmed == 0) {
      return Optional.empty();
    }
    String unharmed =
        runs.methods(SOME).stream()
            .filter(m -> Math.min(mean(runs, m, NONE), mean(runs, m, SOME)) > reference - UNHARMED)
            .map(method -> "`" + method.substring(method.indexOf('=') + 1) + "`")
            .collect(Collectors.joining(", "));
    return Optional.of(
        Page.format(
            "With 2 of 10 clients hostile, plain averaging ends at %.1f %% accuracy instead of"
                + " %.1f %%. Within %.0f points of the latter, hostile clients or not: %s.",
            harmed, reference, UNHARMED, unharmed));
  }

  private static double mean(Runs<RobustSettings> runs, String method, String scenario) {
    return Runs.mean(runs.of(method, scenario).values(), Run::accuracy);
  }

  @Override
  public Advice advice() {
    return new Advice()
        .choose(
            "you know how many may be hostile",
            "`aggregation.selection: multi-krum`",
            "2.8 points where none is")
        .choose(
            "you do not",
            "`aggregation.selection: geometric-median`",
            "0.7 points, and 3.7 more under attack")
        .choose(
            "the cluster has no ND4J",
            "`aggregation.rule: trimmed-mean`",
            "0.9 points, and 5.1 more under attack");
  }

  @Override
  public void write(Page page, Runs<RobustSettings> runs, Map<String, CurvePlot> plots) {
    page.header("`federation.yaml`", "none hostile", "2 hostile", "difference");
    for (String method : runs.methods(SOME)) {
      var none = runs.of(method, NONE);
      var some = runs.of(method, SOME);
      page.row(
          List.of(
              "`" + method.replace("=", ": ") + "`",
              Page.plusMinus("%.1f", Runs.accuracies(none)),
              Page.plusMinus("%.1f", Runs.accuracies(some)),
              Page.plusMinus("%+.1f", Runs.differences(some, none, Cost.ROUNDS))));
    }
    RobustSettings settings = runs.all().get(0).settings();
    page.line(
        """

        Accuracy in percent of all 10,000 test images, mean of the last tenth of the rounds; mean and
        standard deviation over the seeds %s. A seed gives every row the same split, initial
        weights and order of batches. The runs took %.0f s of one processor.

        ```
        ./anabranch experiment robust
        ```

        - Fashion-MNIST as shipped (12,000 training images), `%s`, %d clients, all of them in each of
          %d rounds; network `%s`, one epoch a round, batches of %d, learning rate %s, the same
          for all rows and not tuned. All went through the job's functions in one thread.
        - A hostile client trains as others do, then sends the change times %d. Without hostile
          clients these 2 are honest. A run that diverges counts as guessing, 10 %%.""",
        Page.join(runs.of(FEDAVG, SOME).keySet()),
        runs.all().stream().mapToDouble(Run::seconds).sum(),
        settings.partition(),
        settings.clients(),
        settings.rounds(),
        settings.network(),
        settings.batchSize(),
        settings.learningRate(),
        FACTOR);
    runs.of(TRIAL)
        .ifPresent(
            trial ->
                page.line(
                    """
                    - The limit of clipping is about three times the median norm of honest updates in a trial with seed %d,
                      %.2f there; 95 %% of them were below %.2f.""",
                    TRIAL.seed(), trial.figure(USUAL_NORM), trial.figure(LARGE_NORM)));
  }
}
