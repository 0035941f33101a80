// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.compression;

import anabranch.experiments.Advice;
import anabranch.experiments.Cell;
import anabranch.experiments.Claim;
import anabranch.experiments.Claim.Kind;
import anabranch.experiments.Comparison;
import anabranch.experiments.Cost;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.ExecutionMode;
import anabranch.experiments.Experiment;
import anabranch.experiments.FleetWorkload;
import anabranch.experiments.Hyperparameters;
import anabranch.experiments.Measurement;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Scale;
import anabranch.experiments.Tuning;
import anabranch.experiments.Tuning.Choice;
import anabranch.experiments.ValidationSplit;
import anabranch.experiments.Workload;
import anabranch.training.data.FederatedDataset;
import anabranch.training.data.Partition;
import anabranch.training.fleet.FleetClient;
import anabranch.training.model.ModelChoice;
import anabranch.training.torch.TorchTrainer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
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

  /** Chosen on the tuning seeds, see {@link #recommended}. */
  public static final Preset RECOMMENDED = new Preset("group-stc(1/25) both ways");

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

  private static final List<Claim> CLAIMS =
      List.of(
          new Claim(
              "a tenth of the elements as float16, with error feedback, is at most 0.3 points worse",
              TOP_K,
              FEDAVG,
              Kind.AT_MOST_WORSE,
              0.3),
          new Claim(
              "sparse ternary compression of a hundredth, both ways, is at most 1 point worse",
              STC_100,
              FEDAVG,
              Kind.AT_MOST_WORSE,
              1),
          new Claim(
              "the recommended preset is at most 1 point worse",
              RECOMMENDED.name(),
              FEDAVG,
              Kind.AT_MOST_WORSE,
              1),
          new Claim(
              "the recommended preset against sparse ternary compression of as many bytes",
              RECOMMENDED.name(),
              STC_100,
              Kind.STATED,
              0),
          new Claim(
              "sparse ternary compression of a four-hundredth, both ways",
              STC_400,
              FEDAVG,
              Kind.STATED,
              0),
          new Claim(
              "at a hundredth of the elements error feedback is better with every seed, in the mean"
                  + " by at least 2 points",
              ONE_PERCENT,
              FORGETFUL,
              Kind.ALWAYS_BETTER,
              2),
          new Claim(
              "one bit without rotation is at least 4 points worse",
              ONE_BIT,
              FEDAVG,
              Kind.AT_LEAST_WORSE,
              4),
          new Claim("one bit with rotation", ONE_BIT_ROTATED, FEDAVG, Kind.STATED, 0),
          new Claim(
              "two bits with rotation are at most 1 point worse",
              TWO_BITS_ROTATED,
              FEDAVG,
              Kind.AT_MOST_WORSE,
              1));

  /** Points that a recommended preset may lose against the uncompressed run. */
  private static final double MAY_LOSE = 0.5;

  private static final double SECONDS_AN_HOUR = 3_600;

  public Compression() {
    super(
        "compression",
        "Compression of updates",
        "Trains with compressed updates and tells what that costs in accuracy and saves in bytes."
            + " Methods are encoding presets: 'fedavg' is the uncompressed run, ' both ways' and"
            + " ' without error feedback' may stand behind a name. All runs take hours.",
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
  public Optional<String> conclusion(Runs<CompressionSettings> runs) {
    List<Double> differences = runs.differences(RECOMMENDED.name(), FEDAVG, SHARDS);
    if (differences.size() < 2) {
      return Optional.empty();
    }
    Comparison comparison = new Comparison(differences);
    var recommended = runs.of(RECOMMENDED.name(), SHARDS).values();
    var reference = runs.of(FEDAVG, SHARDS).values();
    return Optional.of(
        Page.format(
            "With `%s` clients send 1/%.0f and read 1/%.0f of the bytes of uncompressed training, and"
                + " the model loses at most %.1f points of accuracy (%d seeds, 95 %% confidence).",
            RECOMMENDED,
            Runs.mean(reference, Run::uplinkBytes) / Runs.mean(recommended, Run::uplinkBytes),
            Runs.downlinkBytes(reference) / Runs.downlinkBytes(recommended),
            Math.max(0, -comparison.lowerBound()),
            comparison.pairs()));
  }

  @Override
  public Advice advice() {
    return new Advice()
        .choose(
            "lines are narrow both ways",
            "`group-stc(1/25)` up and down",
            "about none where data differ, 0.5 points on `iid`")
        .choose(
            "no accuracy may be lost", "`top-k(0.1, f16)`", "1/15 up, but all of the model down")
        .choose(
            "a client seldom has its turn",
            "`probabilistic(2, rotated)`",
            "1/16 up; nothing is kept between turns")
        .claim(
            "Konečný et al. 2016",
            "two orders of magnitude fewer bytes",
            "rotated bits alone: 1/16 at no loss, 1/31 for 0.8 points")
        .claim(
            "Sattler et al. 2019",
            "STC compresses both ways where data differ",
            "1/280 up and 1/36 down for 0.5 points; on `iid` 1.0");
  }

  @Override
  public void write(Page page, Runs<CompressionSettings> runs, Map<String, CurvePlot> plots) {
    List<Run<CompressionSettings>> all = runs.all();
    page.line(
        """
        Written by `./anabranch experiment compression --report` from the stored runs; see
        [how to reproduce it](README.md). 20 clients, 10 a round, %d rounds, Fashion-MNIST as
        shipped (12,000 training images), a convolutional net of **%s parameters**. Accuracy is the
        mean over the last tenth of the rounds on all 10,000 test images, in percent. Differences
        are paired: the same seed gives both methods the same split, initial weights, cohorts and
        order of batches. ± is the standard deviation over seeds; *above* is the one-sided 95 %%
        bound of the mean difference (Student's t). Bytes are those of all clients in all rounds as
        Kafka stores them, check-ins and announcements included; ratios are to `fedavg`, which is
        dense float32, with the same seeds.
        """,
        runs.scale().rounds(),
        all.stream()
            .map(run -> Page.format("%,d", run.parameters()))
            .distinct()
            .collect(Collectors.joining(", ")));
    runs.tellTwins(page);
    double seconds = all.stream().mapToDouble(Run::seconds).sum();
    page.line(
        "The table has %d runs. Those here took %.1f hours, %.0f s a run.",
        cells().size(), seconds / SECONDS_AN_HOUR, seconds / all.size());
    page.space();
    page.line("## What it shows");
    page.space();
    page.line("On `%s`, five seeds, difference in points:", SHARDS);
    page.space();
    for (Claim claim : CLAIMS) {
      page.line(
          "- %s (`%s` against `%s`): %s.",
          claim.text(),
          claim.method(),
          claim.than(),
          claim.verdict(runs.differences(claim.method(), claim.than(), SHARDS)));
    }
    page.space();
    runs.scenarios().forEach(partition -> table(page, runs, partition));
    page.line(
        """
        ## Curves on `%s`

        Mean over seeds. Wall time counts what the slowest client of a round has to send and %s s
        for training and the checkpoint; what clients read is not counted in it.
        """,
        SHARDS, Cost.SECONDS_A_ROUND);
    page.images(plots);
    page.space();
    tuning(page, runs);
  }

  private static void table(Page page, Runs<CompressionSettings> runs, String partition) {
    List<String> presets = runs.methods(partition);
    if (presets.isEmpty()) {
      return;
    }
    page.line("## Split `%s`", partition);
    page.space();
    page.header(
        "preset",
        "seeds",
        "accuracy",
        "difference",
        "above",
        "up, MB",
        "ratio",
        "down, MB",
        "ratio");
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
        differences.isEmpty() ? Page.NOTHING : Page.plusMinus("%+.2f", differences),
        differences.size() < 2
            ? Page.NOTHING
            : Page.format("%+.2f", new Comparison(differences).lowerBound()),
        Page.format("%.2f", up / Page.MEGABYTE),
        ratio(Runs.mean(reference.values(), Run::uplinkBytes), up),
        Page.format("%.2f", down / Page.MEGABYTE),
        ratio(Runs.downlinkBytes(reference.values()), down));
  }

  private static String ratio(double reference, double own) {
    return reference == 0 ? Page.NOTHING : Page.format("%.1f", reference / own);
  }

  private void tuning(Page page, Runs<CompressionSettings> runs) {
    Tuning<CompressionSettings> tuning = runs.tuning();
    if (tuning.choices().isEmpty()) {
      return;
    }
    page.line(
        """
        ## Tuning

        Learning rates %s on seeds %s with a tenth of the training data, the same for every preset.
        """,
        Page.join(grid().learningRates()), Page.join(Cell.TUNING_SEEDS));
    page.header("preset", "learning rate", "accuracy", "up and down, MB");
    for (Choice<CompressionSettings> choice : tuning.choices()) {
      page.line(
          "| `%s` | %s | %.2f | %.2f |",
          choice.method(),
          choice.knobs().learningRate(),
          choice.accuracy(),
          bytes(choice) / Page.MEGABYTE);
    }
    page.space();
    runs.tellDivergences(page);
    recommended(tuning)
        .ifPresent(
            preset ->
                page.line(
                    "**Recommended: `%s`**, of the fewest bytes among those that lose at most"
                        + " half a point here.",
                    preset));
  }

  /**
   * The preset of the fewest bytes that loses at most half a point; empty when nothing was tuned.
   */
  static Optional<String> recommended(Tuning<CompressionSettings> tuning) {
    return tuning
        .choice(FEDAVG)
        .flatMap(
            uncompressed ->
                tuning.choices().stream()
                    .filter(choice -> choice.accuracy() >= uncompressed.accuracy() - MAY_LOSE)
                    .min(Comparator.comparingDouble(Compression::bytes))
                    .map(Choice::method));
  }

  /** Of all clients in both directions. */
  private static double bytes(Choice<CompressionSettings> choice) {
    return Runs.mean(choice.runs(), run -> run.uplinkBytes() + run.downlinkBytes());
  }
}
