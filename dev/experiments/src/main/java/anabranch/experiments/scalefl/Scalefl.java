// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.scalefl;

import anabranch.experiments.Cell;
import anabranch.experiments.Cost;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.Experiment;
import anabranch.experiments.Hyperparameters;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Run.StageRound;
import anabranch.experiments.Runs;
import anabranch.experiments.Scale;
import anabranch.experiments.Tuning;
import anabranch.experiments.Workload;
import anabranch.testbed.federation.ExecutionMode;
import anabranch.training.data.FederatedDataset;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What block-wise training is worth where few clients can train the whole model: a residual network
 * on Fashion-MNIST, 100 clients, 10 a round.
 */
public final class Scalefl extends Experiment<ScaleflSettings> {

  /** The split of the core table. */
  private static final String CORE_PARTITION = "dirichlet(0.5)";

  /** Splits on which the methods beside the variants run too. */
  private static final List<String> OTHER_PARTITIONS = List.of("iid", "dirichlet(0.1)");

  private static final List<Method> CORE =
      List.of(
          Method.FEDAVG_UNLIMITED,
          Method.LINEAR,
          Method.EXCLUSIVEFL,
          Method.ALLSMALL,
          Method.HETEROFL,
          Method.SCALEFL);

  private static final List<Long> SEEDS = List.of(1L, 2L, 3L);

  /** SCALEFL and the ablations that the recommendations rest on; they run with five seeds. */
  private static final List<Method> ABLATION =
      List.of(Method.SCALEFL, Method.ABLATION_MENTOR_OFF, Method.ABLATION_NO_GROWTH);

  /** What two methods may both spend. */
  private static final List<Cost> BUDGETS =
      List.of(Cost.ROUNDS, Cost.UPLINK, Cost.TRAFFIC, Cost.COMPUTE);

  /** Passes of a client in a run of tuning: with a tenth of the samples one would be two steps. */
  private static final int TUNING_EPOCHS = 3;

  /** Of so many rounds in a run that counts, a run of tuning has one. */
  private static final int FEWER_ROUNDS = 3;

  private static final double PERCENT = 100;

  public Scalefl() {
    super(
        "scalefl",
        "Block-wise training (SCALEFL)",
        "Compare block-wise training with other methods for low-memory clients. Takes"
            + " many hours.",
        ScaleflSettings.class,
        new Scale(120, Scale.ALL_SAMPLES),
        new Scale(8, Scale.SHIPPED_SAMPLES),
        // The method's own knob is its curriculum, or where it has none the server's learning rate.
        new Hyperparameters.Grid(
            List.of(0.01, 0.02, 0.05, 0.1), List.of(0.5, 1.0, 2.0), new Hyperparameters(0.02, 1)));
  }

  /** The core table by seeds, then the others. */
  @Override
  public List<Cell> cells() {
    List<Method> variants =
        Arrays.stream(Method.values()).filter(method -> !CORE.contains(method)).toList();
    List<Method> others =
        Arrays.stream(Method.values()).filter(method -> !method.isVariant()).toList();
    List<Cell> cells = new ArrayList<>();
    add(cells, CORE, List.of(CORE_PARTITION));
    add(cells, variants, List.of(CORE_PARTITION));
    for (long seed : Cell.CLAIM_SEEDS.subList(SEEDS.size(), Cell.CLAIM_SEEDS.size())) {
      ABLATION.forEach(method -> cells.add(new Cell(method.label(), CORE_PARTITION, seed)));
    }
    add(cells, others, OTHER_PARTITIONS);
    return cells;
  }

  private static void add(List<Cell> cells, List<Method> methods, List<String> partitions) {
    for (long seed : SEEDS) {
      for (String partition : partitions) {
        methods.forEach(method -> cells.add(new Cell(method.label(), partition, seed)));
      }
    }
  }

  @Override
  public List<Cell> quickCells() {
    return Stream.of(Method.HETEROFL, Method.SCALEFL)
        .map(method -> new Cell(method.label(), CORE_PARTITION, 1))
        .toList();
  }

  @Override
  public String tunedAs(String method) {
    return Method.named(method).isVariant() ? Method.SCALEFL.label() : method;
  }

  @Override
  public ScaleflSettings settings(
      Cell cell, Hyperparameters knobs, Scale scale, ExecutionMode where) {
    Method method = Method.named(cell.method());
    int rounds = cell.tunes() ? tuningRounds(scale) : scale.rounds();
    return new ScaleflSettings(
        cell.method(),
        method.configuration(knobs, rounds),
        method.modelSettings(),
        cell.scenario(),
        cell.seed(),
        rounds,
        100,
        10,
        scale.trainingSamples(),
        cell.tunes() ? Tuning.TRAINING_SHARE : 1,
        knobs.learningRate(),
        0.9,
        32,
        cell.tunes() ? TUNING_EPOCHS : 1,
        where);
  }

  /** Longer runs keep the published tuning, so that they continue the published curves. */
  private int tuningRounds(Scale scale) {
    return Math.max(1, Math.min(scale.rounds(), scale().rounds()) / FEWER_ROUNDS);
  }

  @Override
  public Workload workload(ScaleflSettings settings, FederatedDataset data) {
    return new ScaleflWorkload(settings, data);
  }

  @Override
  public List<String> columns() {
    return List.of(
        "method",
        "partition",
        "seed",
        "rounds",
        "accuracy",
        "participation",
        "peakMemoryBytes",
        "uplinkBytes",
        "downlinkBytes",
        "clientComputeFlops",
        "seconds",
        "where",
        "modelSha256");
  }

  @Override
  public Map<String, CurvePlot> plots(Runs<ScaleflSettings> runs) {
    Map<String, CurvePlot> plots = new TreeMap<>();
    for (Cost cost : BUDGETS) {
      List<String> methods =
          runs.methods(CORE_PARTITION).stream()
              .filter(method ->
                  !Method.named(method).isVariant()
                      || Set.of(Method.SCALEFL_MASKED, Method.ABLATION_NO_GROWTH)
                          .contains(Method.named(method)))
              .filter(method -> isCompared(method, cost))
              .toList();
      plots.put(cost.file(), runs.plot(cost, methods, CORE_PARTITION));
    }
    // Seeds differ little beside stages; one of them shows the course.
    runs.of(Method.SCALEFL.label(), CORE_PARTITION).values().stream()
        .findFirst()
        .ifPresent(run -> {
          plots.put("nhsic-x", dependence("nHSIC(X; Z) of the stages", run, StageRound::nhsicX));
          plots.put("nhsic-y", dependence("nHSIC(Y; Z) of the stages", run, StageRound::nhsicY));
        });
    return plots;
  }

  private static CurvePlot dependence(
      String title, Run<ScaleflSettings> run, Function<StageRound, Double> value) {
    CurvePlot plot = new CurvePlot(title, "round", "nHSIC");
    run.stages().stream()
        .filter(round -> value.apply(round) != null)
        .collect(Collectors.groupingBy(StageRound::stage, TreeMap::new, Collectors.toList()))
        .forEach((stage, rounds) ->
            plot.add(
                "stage " + stage,
                rounds.stream().mapToDouble(StageRound::round).toArray(),
                rounds.stream().mapToDouble(value::apply).toArray()));
    return plot;
  }

  /** What clients read is no measure of a method whose server would send them less. */
  private static boolean isCompared(String method, Cost cost) {
    return cost != Cost.TRAFFIC || !Method.named(method).readsMoreThanItTakes();
  }

  @Override
  public void lead(Page page, Runs<ScaleflSettings> runs) {
    page.line(
        """
        [Block-wise training](../../../docs/scalefl.md) compared with other methods for sites with little memory. Differences are in points, and
        [paired by seed](../README.md#how-methods-are-compared). The [setup](scalefl-setup.md) describes the methods and commands.
        """);
    CifarLongRuns.write(page, runs.others().of(new ScaleflCifar()));
  }

  @Override
  public void write(Page page, Runs<ScaleflSettings> runs, Map<String, CurvePlot> plots) {
    page.line(
        """
        ## Fashion-MNIST

        This task is easier, and separates the methods less. Of 100 sites, 10 train `resnet` in each of %d rounds, with batch size 32
        and momentum 0.9. Memory is the accounted peak of any site.
        """,
        runs.scale().rounds());
    for (String partition : runs.scenarios()) {
      table(page, runs, partition);
      comparisons(page, runs, Method.SCALEFL.label(), partition);
    }
    LongRuns.write(page, runs, CORE_PARTITION);
    Ablation.write(page, runs, CORE_PARTITION);
    page.line("## Curves\n");
    page.images(plots);
    page.space();
    tuning(page, runs);
    runs.tellTwins(page);
  }

  private static void table(Page page, Runs<ScaleflSettings> runs, String partition) {
    // The ablations have a table of their own.
    List<String> methods =
        runs.methods(partition).stream().filter(method -> !method.startsWith("ablation-")).toList();
    if (methods.isEmpty()) {
      return;
    }
    page.header(
        "Method on `%s`".formatted(partition),
        "Seeds",
        "Accuracy",
        "Sites that train (%)",
        "Memory (MiB)",
        "Upload, download (MB)",
        "TFLOP");
    for (String method : methods) {
      var row = runs.of(method, partition).values();
      page.line(
          "| %s | %d | %s | %.0f | %.1f | %.1f, %.1f | %.1f |",
          name(runs, method),
          row.size(),
          Page.plusMinus("%.2f", Runs.accuracies(runs.of(method, partition))),
          PERCENT * Runs.mean(row, Run::participation),
          Runs.mean(row, Run::peakMemoryBytes) / Page.MEBIBYTE,
          Runs.mean(row, Run::uplinkBytes) / Page.MEGABYTE,
          Runs.downlinkBytes(row) / Page.MEGABYTE,
          Runs.mean(row, Run::clientComputeFlops) / Page.TERA);
    }
    page.space();
  }

  private static void comparisons(
      Page page, Runs<ScaleflSettings> runs, String one, String partition) {
    List<String> others =
        runs.methods(partition).stream()
            .filter(other -> !other.equals(one))
            .filter(other -> !Method.named(other).isVariant())
            .filter(other -> !runs.differences(one, other, partition).isEmpty())
            .toList();
    if (others.isEmpty()) {
      return;
    }
    page.header(
        Stream.concat(
                Stream.of("Gain of `%s` over".formatted(one), "Seeds"),
                BUDGETS.stream().map(cost -> "Equal " + cost.label()))
            .toArray(String[]::new));
    for (String other : others) {
      int seeds = runs.differences(one, other, partition).size();
      row(
          page,
          List.of(name(runs, other), String.valueOf(seeds)),
          cost -> difference(runs, one, other, partition, cost));
    }
    page.space();
  }

  private static void row(Page page, List<String> first, Function<Cost, String> cell) {
    page.row(Stream.concat(first.stream(), BUDGETS.stream().map(cell)).toList());
  }

  private static String name(Runs<ScaleflSettings> runs, String method) {
    return "`" + method + (runs.tuning().choice(method).isPresent() ? "`" : "`, not tuned");
  }

  private static String difference(
      Runs<ScaleflSettings> runs, String one, String other, String partition, Cost cost) {
    List<Double> differences =
        isCompared(one, cost) && isCompared(other, cost)
            ? runs.differences(one, other, partition, cost)
            : List.of();
    return Page.bounded(differences);
  }

  private void tuning(Page page, Runs<ScaleflSettings> runs) {
    if (runs.tuning().choices().isEmpty()) {
      return;
    }
    page.line(
        """
        ## Tuning

        Tuning used a tenth of the training data, %d local epochs and %d rounds. Each method tried the learning rates %s, and then
        the values %s for a second parameter. A star marks a value at the edge of the grid. Variants of `scalefl` reuse its settings.
        """,
        TUNING_EPOCHS,
        tuningRounds(runs.scale()),
        Page.join(grid().learningRates()),
        Page.join(grid().strengths()));
    page.header("Method", "Learning rate", "Second parameter", "Value");
    for (String method : tunedMethods()) {
      runs.tuning()
          .choice(method)
          .ifPresent(choice ->
              page.line(
                  "| `%s` | %s | %s | %s |",
                  method,
                  marked(choice.knobs().learningRate(), grid().learningRates()),
                  Method.named(method).hasCurriculum() ? "curriculum" : "server learning rate",
                  marked(choice.knobs().strength(), grid().strengths())));
    }
    page.space();
    runs.tellDivergences(page);
  }

  private static String marked(double chosen, List<Double> rising) {
    boolean inside = chosen > rising.get(0) && chosen < rising.get(rising.size() - 1);
    return inside ? String.valueOf(chosen) : chosen + "\\*";
  }
}
