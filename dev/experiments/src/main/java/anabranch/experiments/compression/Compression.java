// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.compression;

import anabranch.experiments.Advice;
import anabranch.experiments.Cell;
import anabranch.experiments.Cost;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.Experiment;
import anabranch.experiments.Figures;
import anabranch.experiments.FleetWorkload;
import anabranch.experiments.Hyperparameters;
import anabranch.experiments.Measurement;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Scale;
import anabranch.experiments.Tuning;
import anabranch.experiments.ValidationSplit;
import anabranch.experiments.Workload;
import anabranch.testbed.federation.ExecutionMode;
import anabranch.training.data.FederatedDataset;
import anabranch.training.data.Partition;
import anabranch.training.fleet.FleetClient;
import anabranch.training.model.ModelChoice;
import anabranch.training.torch.TorchTrainer;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What compression of updates costs and saves: a small convolutional net on Fashion-MNIST, 20
 * clients, 10 a round.
 */
public final class Compression extends Experiment<CompressionSettings> {

  /** The split on which claims rest: each client knows about two labels. */
  private static final String SHARDS = "shard(2)";

  private static final List<String> OTHER_PARTITIONS = List.of("dirichlet(0.1)", "iid");

  private static final String FEDAVG = Preset.FEDAVG.name();
  private static final String TOP_K = "top-k(0.1, f16)";
  private static final String STC_100 = "stc(1/100) both ways";
  private static final String STC_400 = "stc(1/400) both ways";
  private static final String ONE_PERCENT = "top-k(0.01)";
  private static final String FORGETFUL = "top-k(0.01) without error feedback";
  private static final String ONE_BIT = "probabilistic(1, plain)";
  private static final String ONE_BIT_ROTATED = "probabilistic(1, rotated)";
  private static final String TWO_BITS_ROTATED = "probabilistic(2, rotated)";

  /** The least traffic among the presets that lost at most half a point on the tuning seeds. */
  public static final Preset RECOMMENDED = new Preset("group-stc(1/25) both ways");

  private static final String BOUNDED = "bounded-error both ways damped";
  private static final String DAMPED = " damped";

  /** Group STC with the default {@code downlink.feedback}. */
  private static final String AS_SHIPPED = RECOMMENDED + DAMPED;

  /** The presets that run on every split. */
  private static final List<String> MAIN =
      List.of(FEDAVG, TOP_K, STC_100, STC_400, TWO_BITS_ROTATED);

  /** Presets that claims need beside them. */
  private static final List<String> CLAIMED =
      List.of(RECOMMENDED.name(), ONE_PERCENT, FORGETFUL, ONE_BIT, ONE_BIT_ROTATED);

  /** Presets that the table shows with three seeds and no claim needs. */
  private static final List<String> SHOWN =
      List.of("dense-f16", "group-stc(1/50) both ways", "stc(1/100)", "stc(1/400)", "qsgd(4)");

  /** Of each family that could be recommended three members: the values of its own knob. */
  private static final List<String> FAMILIES =
      List.of(
          "top-k(0.1, f16)",
          "top-k(0.03, f16)",
          "top-k(0.01, f16)",
          "stc(1/25) both ways",
          "stc(1/100) both ways",
          "stc(1/400) both ways",
          "group-stc(1/25) both ways",
          "group-stc(1/35) both ways",
          "group-stc(1/50) both ways",
          "group-stc(1/100) both ways",
          "probabilistic(1, rotated)",
          "probabilistic(2, rotated)",
          "probabilistic(4, rotated)",
          "qsgd(2)",
          "qsgd(4)",
          "qsgd(8)");

  public Compression() {
    super(
        "compression",
        "Compression of updates",
        "Measure the accuracy cost and traffic savings of compression. Methods are"
            + " encoding presets, optionally followed by ' both ways', ' both ways damped' or"
            + " ' without error feedback'; 'fedavg' is uncompressed. Takes hours.",
        CompressionSettings.class,
        new Scale(120, Scale.SHIPPED_SAMPLES),
        new Scale(10, Scale.SHIPPED_SAMPLES),
        new Hyperparameters.Grid(
            List.of(0.02, 0.05, 0.1), List.of(1.0), new Hyperparameters(0.05, 1)));
  }

  @Override
  public List<Cell> cells() {
    List<Cell> cells = new ArrayList<>();
    Stream.of(MAIN, CLAIMED).flatMap(List::stream).forEach(preset -> add(cells, preset, SHARDS, 5));
    add(cells, AS_SHIPPED, SHARDS, 5);
    add(cells, BOUNDED, SHARDS, 5);
    SHOWN.forEach(preset -> add(cells, preset, SHARDS, 3));
    for (String partition : OTHER_PARTITIONS) {
      MAIN.forEach(preset -> add(cells, preset, partition, 3));
      add(cells, RECOMMENDED.name(), partition, 3);
    }
    return cells;
  }

  private static void add(List<Cell> cells, String preset, String partition, int seeds) {
    for (int seed = 1; seed <= seeds; seed++) {
      cells.add(new Cell(preset, partition, seed));
    }
  }

  @Override
  public List<Cell> quickCells() {
    return Stream.of(FEDAVG, TOP_K, STC_100).map(preset -> new Cell(preset, SHARDS, 1)).toList();
  }

  @Override
  public String tunedAs(String method) {
    // The recommended preset has to work with the learning rate of uncompressed training.
    return method.equals(BOUNDED) ? FEDAVG : method.replace(DAMPED, "");
  }

  @Override
  public List<String> tunedMethods() {
    return Stream.of(MAIN, CLAIMED, SHOWN, FAMILIES).flatMap(List::stream).distinct().toList();
  }

  @Override
  public CompressionSettings settings(
      Cell cell, Hyperparameters knobs, Scale scale, ExecutionMode where) {
    return new CompressionSettings(
        cell.method(),
        new Preset(cell.method()).configuration(),
        cell.scenario(),
        cell.seed(),
        scale.rounds(),
        20,
        10,
        knobs.learningRate(),
        20,
        1,
        cell.tunes() ? Tuning.TRAINING_SHARE : 1,
        where);
  }

  @Override
  public void check(CompressionSettings settings) {
    Measurement.config(settings, settings.keys(), ExecutionMode.NO_BROKER);
    Partition.parse(settings.partition());
  }

  @Override
  public Workload workload(CompressionSettings settings, FederatedDataset data) {
    ValidationSplit part = ValidationSplit.of(data, settings.trainingShare(), settings.seed());
    return new FleetWorkload(
        ModelChoice.of(data, null, Map.of()),
        FleetClient.sharing(
            new TorchTrainer(),
            part.shares(settings.partition(), settings.clients(), settings.seed())),
        part.measured(),
        settings.keys());
  }

  /** Rows of the table are those that went through a cluster, where there are such. */
  @Override
  public ExecutionMode preferred() {
    return ExecutionMode.CLUSTER;
  }

  @Override
  public List<String> columns() {
    return List.of(
        "preset",
        "partition",
        "seed",
        "rounds",
        "parameters",
        "accuracy",
        "uplinkBytes",
        "downlinkBytes",
        "where",
        "modelSha256");
  }

  @Override
  public Map<String, CurvePlot> plots(Runs<CompressionSettings> runs) {
    Map<String, CurvePlot> plots = new LinkedHashMap<>();
    for (Cost cost : List.of(Cost.ROUNDS, Cost.UPLINK, Cost.DOWNLINK, Cost.TIME_1, Cost.TIME_10)) {
      plots.put(
          cost.file(),
          runs.plot(
              cost, Stream.concat(MAIN.stream(), Stream.of(RECOMMENDED.name())).toList(), SHARDS));
    }
    return plots;
  }

  @Override
  public void lead(Page page, Runs<CompressionSettings> runs) {
    page.line(
        """
        What each [preset](../../../docs/presets.md) saves in traffic and costs in accuracy, compared with dense float32 updates (`fedavg`).
        """);
  }

  @Override
  public Advice advice(Runs<CompressionSettings> runs) {
    var shards = new Figures<>(runs, SHARDS);
    return new Advice()
        .choose(
            "**Slow links (recommended)**",
            "[`bounded-error`](../../../docs/presets.md#bounded-error)",
            "%.0f times less upload, %.0f times less download, %+.2f points",
            shards.uplinkRatio(FEDAVG, BOUNDED),
            shards.downlinkRatio(FEDAVG, BOUNDED),
            shards.difference(BOUNDED, FEDAVG))
        .choose(
            "The least traffic, at the risk of diverging",
            "`group-stc(1/25)` both ways",
            "%.0f times less upload, %.0f times less download, %+.2f points",
            shards.uplinkRatio(FEDAVG, AS_SHIPPED),
            shards.downlinkRatio(FEDAVG, AS_SHIPPED),
            shards.difference(AS_SHIPPED, FEDAVG))
        .choose(
            "Sites of releases before 0.3",
            "`" + TOP_K + "`",
            "%.0f times less upload, %+.2f points",
            shards.uplinkRatio(FEDAVG, TOP_K),
            shards.difference(TOP_K, FEDAVG))
        .choose(
            "Rarely selected sites",
            "`" + TWO_BITS_ROTATED + "`",
            "%.0f times less upload, %+.2f points, no state at the site",
            shards.uplinkRatio(FEDAVG, TWO_BITS_ROTATED),
            shards.difference(TWO_BITS_ROTATED, FEDAVG));
  }

  @Override
  public void write(Page page, Runs<CompressionSettings> runs, Map<String, CurvePlot> plots) {
    table(page, runs, SHARDS);
    otherSplits(page, runs);
    page.line(
        """
        ## Curves

        These use `%s`. Time is computed from the slowest site's upload, plus %s s per round, and excludes downloads.
        """,
        SHARDS, Cost.SECONDS_A_ROUND);
    page.images(plots);
    page.line(
        """

        ## Setup

        ```
        ./anabranch experiment compression
        ```

        Of 20 sites, 10 train a CNN of **%s parameters** on the bundled Fashion-MNIST in each of %d rounds. Runs are
        [paired by seed](../README.md#how-methods-are-compared). The learning rates %s were tried on a tenth of the training data.
        `both ways` rows also compress downloads. They use `downlink.feedback: plain` unless they say `damped`, which is the
        [default](../../../docs/aggregation.md#compressed-downlink).
        """,
        runs.all().stream()
            .map(run -> Page.format("%,d", run.parameters()))
            .distinct()
            .collect(Collectors.joining(", ")),
        runs.scale().rounds(),
        Page.join(grid().learningRates()));
    runs.tellDivergences(page);
    runs.tellTwins(page);
  }

  private static void otherSplits(Page page, Runs<CompressionSettings> runs) {
    List<List<String>> rows = new ArrayList<>();
    for (String split : OTHER_PARTITIONS) {
      for (String preset : runs.methods(split)) {
        List<Double> differences = runs.differences(preset, FEDAVG, split);
        if (!preset.equals(FEDAVG) && !differences.isEmpty()) {
          rows.add(
              List.of(
                  "`" + split + "`",
                  "`" + preset + "`",
                  String.valueOf(differences.size()),
                  Page.bounded(differences)));
        }
      }
    }
    if (!rows.isEmpty()) {
      page.line("## Other splits\n");
      page.header("Split", "Preset", "Seeds", "Difference");
      rows.forEach(page::row);
      page.space();
    }
  }

  private static void table(Page page, Runs<CompressionSettings> runs, String partition) {
    List<String> presets = runs.methods(partition);
    if (presets.isEmpty()) {
      return;
    }
    page.line("## Split `%s`", partition);
    page.space();
    page.header(
        "Preset", "Seeds", "Accuracy", "Difference", "Upload, MB (ratio)", "Download, MB (ratio)");
    presets.forEach(preset -> page.row(row(runs, preset, partition)));
    page.space();
  }

  private static List<String> row(Runs<CompressionSettings> runs, String preset, String partition) {
    var own = runs.of(preset, partition);
    var reference = new TreeMap<>(runs.of(FEDAVG, partition));
    reference.keySet().retainAll(own.keySet());
    List<Double> differences =
        preset.equals(FEDAVG) ? List.of() : runs.differences(preset, FEDAVG, partition);
    double up = Runs.mean(own.values(), Run::uplinkBytes);
    double down = Runs.downlinkBytes(own.values());
    return List.of(
        "`" + preset + "`",
        String.valueOf(own.size()),
        Page.plusMinus("%.2f", Runs.accuracies(own)),
        Page.bounded(differences),
        traffic(up, Runs.mean(reference.values(), Run::uplinkBytes)),
        traffic(down, Runs.downlinkBytes(reference.values())));
  }

  private static String traffic(double own, double reference) {
    return Page.format("%.2f", own / Page.MEGABYTE)
        + (reference == 0 ? "" : Page.format(" (%.1f)", reference / own));
  }
}
