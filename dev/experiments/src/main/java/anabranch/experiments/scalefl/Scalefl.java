// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.scalefl;

import anabranch.experiments.Advice;
import anabranch.experiments.Cell;
import anabranch.experiments.Cost;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.ExecutionMode;
import anabranch.experiments.Experiment;
import anabranch.experiments.Figures;
import anabranch.experiments.Hyperparameters;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Run.StageRound;
import anabranch.experiments.Runs;
import anabranch.experiments.Scale;
import anabranch.experiments.Tuning;
import anabranch.experiments.Workload;
import anabranch.training.data.FederatedDataset;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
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

  /** The paper's system, and what was better than it. */
  private static final List<Method> COMPARED =
      List.of(Method.SCALEFL, Method.SCALEFL_MASKED, Method.ABLATION_NO_GROWTH);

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
              .filter(
                  method ->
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
        .ifPresent(
            run -> {
              plots.put(
                  "nhsic-x", dependence("nHSIC(X; Z) of the stages", run, StageRound::nhsicX));
              plots.put(
                  "nhsic-y", dependence("nHSIC(Y; Z) of the stages", run, StageRound::nhsicY));
            });
    return plots;
  }

  private static CurvePlot dependence(
      String title, Run<ScaleflSettings> run, Function<StageRound, Double> value) {
    CurvePlot plot = new CurvePlot(title, "round", "nHSIC");
    run.stages().stream()
        .filter(round -> value.apply(round) != null)
        .collect(Collectors.groupingBy(StageRound::stage, TreeMap::new, Collectors.toList()))
        .forEach(
            (stage, rounds) ->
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
    new CifarPage<>(runs.others().of(new ScaleflCifar())).summarize(page);
    page.line(
        "## Fashion-MNIST\n\nThe rest of this page uses an easier task, which separates the methods less.\n");
  }

  @Override
  public Optional<String> conclusion(Runs<ScaleflSettings> runs) {
    return runs.methods(CORE_PARTITION).stream()
        .filter(method -> !method.equals(Method.FEDAVG_UNLIMITED.label()))
        .filter(method -> runs.of(method, CORE_PARTITION).size() >= SEEDS.size())
        .max(Comparator.comparingDouble(method -> accuracy(runs, method)))
        .filter(best -> !runs.of(Method.FEDAVG_UNLIMITED.label(), CORE_PARTITION).isEmpty())
        .map(
            best ->
                Page.format(
                    "Among the methods that fit full batches in client memory, `%s` is the most"
                        + " accurate after equal rounds, at %.1f%%. Training the whole model on every"
                        + " client, which needs [micro-batches](memory.md), reaches %.1f%%.",
                    best, accuracy(runs, best), accuracy(runs, Method.FEDAVG_UNLIMITED.label())));
  }

  private static double accuracy(Runs<ScaleflSettings> runs, String method) {
    return Runs.mean(runs.of(method, CORE_PARTITION).values(), Run::accuracy);
  }

  @Override
  public Advice advice(Runs<ScaleflSettings> runs) {
    var figures = new Figures<>(runs, CORE_PARTITION);
    String unlimited = Method.FEDAVG_UNLIMITED.label();
    String scalefl = Method.SCALEFL.label();
    double memory =
        figures.mean(scalefl, Run::peakMemoryBytes) / figures.mean(unlimited, Run::peakMemoryBytes);
    return new Advice()
        .choose(
            "Clients can hold all weights",
            "[Micro-batches and spans](memory.md), the default",
            "More compute than a stage")
        .choose(
            "They cannot, and the run is short",
            "`schedule.blocks: freeze`",
            "%+.1f points; no usable model before the last stage",
            figures.difference(Method.ABLATION_NO_GROWTH.label(), unlimited))
        .choose(
            "They cannot, and the run is long or you need a model early",
            "`schedule.blocks: round-robin` with masked labels",
            "%+.1f points after equal rounds",
            figures.difference(Method.SCALEFL_MASKED.label(), unlimited))
        .claim(
            "SCALEFL",
            "Up to 84.2% more accurate",
            "%+.1f points over ExclusiveFL, %+.1f over AllSmall, %+.1f over HeteroFL",
            figures.difference(scalefl, Method.EXCLUSIVEFL.label()),
            figures.difference(scalefl, Method.ALLSMALL.label()),
            figures.difference(scalefl, Method.HETEROFL.label()))
        .claim(
            "SCALEFL",
            "Up to 50.4% less memory and 1.9 times as fast",
            "%.0f%% less memory with this network; see the [benchmark](../benchmarks/memory.md#as-measured) for the paper's",
            PERCENT * (1 - memory));
  }

  @Override
  public void write(Page page, Runs<ScaleflSettings> runs, Map<String, CurvePlot> plots) {
    page.line(
        """
        ## Setup

        100 clients, 10 per round, %d rounds on Fashion-MNIST, with `resnet`, batch size 32 and momentum 0.9.
        Each client has 100/840 to 900/840 of the memory that whole-model training needs. Accuracy is that of
        the deployed model, and memory is the accounted peak of any client. Untuned methods use a learning rate
        of %s, and `scalefl-compressed` uses `downlink.feedback: plain`. See the [commands, baselines and caveats](scalefl-setup.md) and the [methodology](README.md#how-methods-are-compared).
        """,
        runs.scale().rounds(), grid().usual().learningRate());
    runs.tellTwins(page);
    page.space();
    runs.scenarios().forEach(partition -> table(page, runs, partition));
    LongRuns.write(page, runs, CORE_PARTITION);
    Ablation.write(page, runs, CORE_PARTITION);
    introduceComparisons(page, runs);
    for (String partition : runs.scenarios()) {
      COMPARED.forEach(method -> comparisons(page, runs, method.label(), partition));
    }
    page.line("## Curves\n\nOn `%s`.", CORE_PARTITION);
    page.space();
    page.images(plots);
    page.space();
    tuning(page, runs);
  }

  private static void table(Page page, Runs<ScaleflSettings> runs, String partition) {
    List<String> methods = runs.methods(partition);
    if (methods.isEmpty()) {
      return;
    }
    page.line("## Split `%s`", partition);
    page.space();
    page.header(
        "Method",
        "Seeds",
        "Accuracy",
        "Participation (%)",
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
    String readMore =
        methods.stream()
            .filter(method -> !isCompared(method, Cost.TRAFFIC))
            .map(method -> "`" + method + "`")
            .collect(Collectors.joining(", "));
    if (!readMore.isEmpty()) {
      page.line(
          """
        Clients of %s download whole blocks but use only a slice, so they are not compared at equal total traffic.
        """,
          readMore);
    }
  }

  private static void introduceComparisons(Page page, Runs<ScaleflSettings> runs) {
    page.line(
        """
        ## Comparisons at equal cost

        Each cell is the gain in points [at the smaller of two budgets](README.md#how-methods-are-compared).
        `ablation-no-growth` has no deployed model before its last stage, so it loses heavily at small budgets.""");
    var small = runs.of(Method.ALLSMALL.label(), CORE_PARTITION);
    List<Double> early = new ArrayList<>();
    runs.of(Method.SCALEFL.label(), CORE_PARTITION)
        .forEach(
            (seed, run) ->
                run.points().stream()
                    .filter(
                        point ->
                            small.containsKey(seed)
                                && point.uplinkBytes() <= small.get(seed).uplinkBytes())
                    .reduce((earlier, later) -> later)
                    .ifPresent(point -> early.add(point.accuracy())));
    if (!early.isEmpty()) {
      page.line(
          "A dash can hide a loss: within the total upload of `allsmall`, `scalefl` reaches %.0f to %.0f%%.",
          Collections.min(early), Collections.max(early));
    }
    page.space();
  }

  private static void comparisons(
      Page page, Runs<ScaleflSettings> runs, String one, String partition) {
    List<String> others =
        runs.methods(partition).stream()
            .filter(other -> !other.equals(one))
            // Variants are compared with each other through their common base.
            .filter(other -> !Method.named(one).isVariant() || !Method.named(other).isVariant())
            .filter(other -> !runs.differences(one, other, partition).isEmpty())
            .toList();
    if (others.isEmpty()) {
      return;
    }
    page.line(
        """
        ### `%s` on `%s`
        """,
        one, partition);
    row(page, List.of("Compared with", "Seeds"), cost -> "Equal " + cost.label());
    row(page, List.of("---", "---"), cost -> "---");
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

        Tuning used seeds 101 and 102, a tenth of the training data, %d local epochs and %d rounds. Each method
        tried the learning rates %s, and then the values %s for a second parameter: the server learning
        rate, or a factor on the curriculum's range of 0.1 to 1. A star marks a value at the edge of the grid.
        """,
        TUNING_EPOCHS,
        tuningRounds(runs.scale()),
        Page.join(grid().learningRates()),
        Page.join(grid().strengths()));
    page.header(
        "Method", "Learning rate", "Second parameter", "Value", "Accuracy", "Settings tried");
    for (String method : tunedMethods()) {
      runs.tuning()
          .choice(method)
          .ifPresent(
              choice ->
                  page.line(
                      "| `%s` | %s | %s | %s | %.2f | %d |",
                      method,
                      marked(choice.knobs().learningRate(), grid().learningRates()),
                      Method.named(method).hasCurriculum() ? "curriculum" : "server learning rate",
                      marked(choice.knobs().strength(), grid().strengths()),
                      choice.accuracy(),
                      runs.tuning().tried(method)));
    }
    page.space();
    runs.tellDivergences(page);
  }

  private static String marked(double chosen, List<Double> rising) {
    boolean inside = chosen > rising.get(0) && chosen < rising.get(rising.size() - 1);
    return inside ? String.valueOf(chosen) : chosen + "\\*";
  }
}
