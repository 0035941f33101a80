// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.asynchrony;

import static anabranch.experiments.asynchrony.AsynchronyWorkload.SECONDS_TO_80;
import static anabranch.experiments.asynchrony.AsynchronyWorkload.SLOW_CLIENTS_ACCURACY;

import anabranch.experiments.Advice;
import anabranch.experiments.Cell;
import anabranch.experiments.Claim;
import anabranch.experiments.Claim.Kind;
import anabranch.experiments.ConfiguredMethods;
import anabranch.experiments.Cost;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.ExecutionMode;
import anabranch.experiments.Experiment;
import anabranch.experiments.Hyperparameters;
import anabranch.experiments.Measurement;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Scale;
import anabranch.experiments.Workload;
import anabranch.training.data.FederatedDataset;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.OptionalDouble;

/** Which way to end rounds learns fastest when a tenth of the devices are very slow. */
public final class Asynchrony extends Experiment<AsynchronySettings> {

  private static final String PARTITION = "dirichlet(0.5)";
  private static final int UPDATES = 10;

  private static final String SYNCHRONOUS = "synchronous";
  private static final String OVER_SELECTION = "over-selection";
  private static final String MANY = "synchronous-30";
  private static final String MANY_OVER_SELECTION = "over-selection-30";
  private static final String SEMI_SYNCHRONOUS = "semi-synchronous";
  private static final String FEDBUFF = "fedbuff";
  private static final String FEDBUFF_CONSTANT = "fedbuff-constant";
  private static final String FEDBUFF_NORMALIZED = "fedbuff-normalized";
  private static final String FEDASYNC = "fedasync";
  private static final String FEDASYNC_HINGE = "fedasync-hinge";
  private static final String FEDASYNC_CONSTANT = "fedasync-constant";
  private static final String FEDASYNC_WEIGHTS = "fedasync-weights";

  /** Variants in which every client trains at any time, so that updates are older. */
  private static final String FEDBUFF_ALL = "fedbuff-100";

  private static final String FEDBUFF_ALL_CONSTANT = "fedbuff-100-constant";
  private static final String FEDASYNC_ALL = "fedasync-100";
  private static final String FEDASYNC_ALL_CONSTANT = "fedasync-100-constant";

  private static final String CONSTANT = "round.staleness.discount=constant";
  private static final String BUFFER = "round.trigger=fedbuff(%d, 1000)".formatted(UPDATES);
  private static final String MIXING = "round.trigger=fedasync(0.3, 1, 1000)";

  /** Where all train at any time, one update a version is more than clients can read. */
  private static final String MIXING_MANY =
      "round.trigger=fedasync(0.3, %d, 1000)".formatted(UPDATES);

  /** What 13 clients a round are to 10, three times as many are to those that train at a time. */
  private static final String IN_FLIGHT = "cohort.size=30";

  private static final String ALL_IN_FLIGHT = "cohort.size=100";

  private static final String COHORT = "cohort.size=" + UPDATES;
  private static final String SPARE = "cohort.over-selection=1.3";

  private static final ConfiguredMethods METHODS =
      new ConfiguredMethods()
          .with(SYNCHRONOUS, COHORT)
          .with(OVER_SELECTION, COHORT, SPARE)
          .with(MANY, IN_FLIGHT)
          .with(MANY_OVER_SELECTION, "cohort.size=23", SPARE)
          .with(SEMI_SYNCHRONOUS, COHORT, SPARE, "round.trigger=semi-synchronous(1000)")
          .with(FEDBUFF, IN_FLIGHT, BUFFER)
          .with(FEDBUFF_CONSTANT, IN_FLIGHT, BUFFER, CONSTANT)
          .with(FEDBUFF_NORMALIZED, IN_FLIGHT, BUFFER, "round.staleness.normalized=true")
          .with(FEDASYNC, IN_FLIGHT, MIXING)
          .with(FEDASYNC_HINGE, IN_FLIGHT, MIXING, "round.staleness.discount=hinge(0.1, 30)")
          .with(FEDASYNC_CONSTANT, IN_FLIGHT, MIXING, CONSTANT)
          .with(FEDASYNC_WEIGHTS, IN_FLIGHT, MIXING, "encoding.reference=weights")
          .with(FEDBUFF_ALL, ALL_IN_FLIGHT, BUFFER)
          .with(FEDBUFF_ALL_CONSTANT, ALL_IN_FLIGHT, BUFFER, CONSTANT)
          .with(FEDASYNC_ALL, ALL_IN_FLIGHT, MIXING_MANY)
          .with(FEDASYNC_ALL_CONSTANT, ALL_IN_FLIGHT, MIXING_MANY, CONSTANT);

  private static final List<Claim> CLAIMS =
      List.of(
          new Claim(
              "FedBuff is better if old updates count less",
              FEDBUFF,
              FEDBUFF_CONSTANT,
              Kind.AT_MOST_WORSE,
              0),
          new Claim(
              "FedAsync is better if old updates count less",
              FEDASYNC,
              FEDASYNC_CONSTANT,
              Kind.AT_MOST_WORSE,
              0),
          new Claim(
              "the same of FedBuff where all 100 clients train at any time",
              FEDBUFF_ALL,
              FEDBUFF_ALL_CONSTANT,
              Kind.AT_MOST_WORSE,
              0),
          new Claim("and of FedAsync", FEDASYNC_ALL, FEDASYNC_ALL_CONSTANT, Kind.AT_MOST_WORSE, 0),
          new Claim("FedBuff after as many updates", FEDBUFF, SYNCHRONOUS, Kind.STATED, 0),
          new Claim(
              "over-selection after as many updates", OVER_SELECTION, SYNCHRONOUS, Kind.STATED, 0));

  public Asynchrony() {
    super(
        "asynchrony",
        "Asynchronous rounds",
        "Compare how fast each round trigger reaches 80 % accuracy with stragglers, in"
            + " simulated time. Takes about two hours.",
        AsynchronySettings.class,
        new Scale(150, Scale.SHIPPED_SAMPLES),
        new Scale(15, Scale.SHIPPED_SAMPLES),
        new Hyperparameters.Grid(
            List.of(0.05, 0.1, 0.2), List.of(0.5, 1.0, 2.0), new Hyperparameters(0.1, 1)));
  }

  @Override
  public List<Cell> cells() {
    List<Cell> cells = new ArrayList<>();
    for (String method : METHODS.names()) {
      Cell.CLAIM_SEEDS.forEach(seed -> cells.add(new Cell(method, PARTITION, seed)));
    }
    return cells;
  }

  @Override
  public List<Cell> quickCells() {
    return List.of(SYNCHRONOUS, OVER_SELECTION, FEDBUFF, FEDASYNC).stream()
        .map(method -> new Cell(method, PARTITION, 1))
        .toList();
  }

  @Override
  public AsynchronySettings settings(
      Cell cell, Hyperparameters knobs, Scale scale, ExecutionMode where) {
    List<String> configuration = METHODS.keys(cell.method());
    List<String> keys = new ArrayList<>(configuration);
    keys.add("aggregation.optimizer=sgd(%s)".formatted(knobs.strength()));
    int updates = updates(configuration);
    return new AsynchronySettings(
        cell.method(),
        keys,
        cell.scenario(),
        cell.seed(),
        Math.round((float) scale.rounds() * UPDATES / updates),
        updates,
        100,
        20,
        5,
        0.5,
        "mlp",
        knobs.learningRate(),
        20,
        // A tenth would leave a dozen images a client.
        cell.tunes() ? 0.5 : 1,
        where == ExecutionMode.CLUSTER);
  }

  /** Updates that go into a version. */
  private static int updates(List<String> configuration) {
    if (configuration.contains(MIXING)) {
      return 1;
    }
    return configuration.contains(BUFFER) || configuration.contains(MIXING_MANY)
        ? UPDATES
        : Integer.parseInt(configuration.get(0).substring("cohort.size=".length()));
  }

  /** Variants have what is chosen for the method, but for those that a claim is about. */
  @Override
  public String tunedAs(String method) {
    return switch (method) {
      case FEDBUFF_NORMALIZED, FEDBUFF_ALL -> FEDBUFF;
      case FEDBUFF_ALL_CONSTANT -> FEDBUFF_CONSTANT;
      case FEDASYNC_HINGE, FEDASYNC_WEIGHTS, FEDASYNC_ALL -> FEDASYNC;
      case FEDASYNC_ALL_CONSTANT -> FEDASYNC_CONSTANT;
      default -> method;
    };
  }

  @Override
  public void check(AsynchronySettings settings) {
    Measurement.config(settings, settings.keys(), ExecutionMode.NO_BROKER);
  }

  @Override
  public Workload workload(AsynchronySettings settings, FederatedDataset data) {
    return AsynchronyWorkload.of(settings, data);
  }

  @Override
  public List<String> columns() {
    return List.of("method", "seed", SECONDS_TO_80, "accuracy", SLOW_CLIENTS_ACCURACY);
  }

  @Override
  public Map<String, CurvePlot> plots(Runs<AsynchronySettings> runs) {
    return Map.of(
        Cost.TIME.file(),
        runs.plot(
            Cost.TIME,
            List.of(SYNCHRONOUS, OVER_SELECTION, SEMI_SYNCHRONOUS, FEDBUFF, FEDASYNC),
            PARTITION));
  }

  @Override
  public Optional<String> conclusion(Runs<AsynchronySettings> runs) {
    OptionalDouble fedbuff = secondsToGoal(runs.of(FEDBUFF, PARTITION));
    OptionalDouble synchronous = secondsToGoal(runs.of(SYNCHRONOUS, PARTITION));
    OptionalDouble spare = secondsToGoal(runs.of(OVER_SELECTION, PARTITION));
    if (fedbuff.isEmpty() || synchronous.isEmpty() || spare.isEmpty()) {
      return Optional.empty();
    }
    return Optional.of(
        Page.format(
            "Where the slowest tenth of the devices take 20 times as long as the median, `fedbuff`"
                + " reaches 80 %% %.1f times as fast as synchronous rounds, and %.1f times as fast as"
                + " rounds that draw 30 %% more clients and drop the slowest.",
            synchronous.getAsDouble() / fedbuff.getAsDouble(),
            spare.getAsDouble() / fedbuff.getAsDouble()));
  }

  /** Mean over the seeds; nothing if one of them never came so far. */
  private static OptionalDouble secondsToGoal(NavigableMap<Long, Run<AsynchronySettings>> row) {
    boolean all =
        !row.isEmpty()
            && row.values().stream().allMatch(run -> run.figures().containsKey(SECONDS_TO_80));
    return all
        ? OptionalDouble.of(Runs.mean(row.values(), run -> run.figure(SECONDS_TO_80)))
        : OptionalDouble.empty();
  }

  /** What went through broker and cluster too, where clients really wait as long. */
  private static void writeRealTime(Page page, Runs<AsynchronySettings> runs) {
    List<Run<AsynchronySettings>> real =
        runs.all().stream().flatMap(run -> runs.twin(run.settings().cell()).stream()).toList();
    if (real.isEmpty()) {
      return;
    }
    page.line(
        """

        ## In real time

        Through a Kafka broker and a Flink cluster, with clients that really take as long:
        """);
    page.header("method", "seed", "seconds to 80 %", "simulated", "accuracy", "simulated");
    for (Run<AsynchronySettings> run : real) {
      Cell cell = run.settings().cell();
      Run<AsynchronySettings> simulated = runs.of(cell).orElseThrow();
      page.row(
          List.of(
              cell.method(),
              "" + cell.seed(),
              secondsToGoal(run),
              secondsToGoal(simulated),
              Page.format("%.1f", run.accuracy()),
              Page.format("%.1f", simulated.accuracy())));
    }
  }

  private static String secondsToGoal(Run<AsynchronySettings> run) {
    Double seconds = run.figures().get(SECONDS_TO_80);
    return seconds == null ? Page.NOTHING : Page.format("%.0f", seconds);
  }

  @Override
  public Advice advice() {
    return new Advice()
        .choose(
            "some devices are very slow",
            "`round.trigger: fedbuff`",
            "0.7 points after as many updates")
        .choose(
            "updates are masked", "`cohort.over-selection: 1.3`", "3.4 times the time of `fedbuff`")
        .choose("time is all that counts", "`fedbuff` with every client at work", "2.6 points")
        .claim(
            "Nguyen et al. 2022",
            "FedBuff is 3.3 times as efficient as synchronous rounds",
            "in time: 3.4 times with over-selection, 25.9 without")
        .claim(
            "the same",
            "and up to 2.5 times as FedAsync",
            "not found: 256 s beside 192 s, though 0.5 points better in the end");
  }

  @Override
  public void write(Page page, Runs<AsynchronySettings> runs, Map<String, CurvePlot> plots) {
    AsynchronySettings settings = runs.all().get(0).settings();
    page.header(
        "method", "seconds to 80 %", "accuracy", "slow clients' accuracy", "`federation.yaml`");
    for (String method : runs.methods(PARTITION)) {
      var row = runs.of(method, PARTITION);
      List<Double> seconds =
          row.values().stream()
              .filter(run -> run.figures().containsKey(SECONDS_TO_80))
              .map(run -> run.figure(SECONDS_TO_80))
              .toList();
      page.row(
          List.of(
              method,
              seconds.size() < row.size() ? Page.NOTHING : Page.plusMinus("%.0f", seconds),
              Page.plusMinus("%.1f", Runs.accuracies(row)),
              Page.plusMinus(
                  "%.1f",
                  row.values().stream().map(run -> run.figure(SLOW_CLIENTS_ACCURACY)).toList()),
              ConfiguredMethods.cell(row.firstEntry().getValue().settings().configuration())));
    }
    page.line(
        """

        Mean and standard deviation over the seeds %s. Every run trains on %d updates. Seconds are
        simulated: those at which the mean of three measurements in a row reaches 80 %%; a dash stands
        where a seed never does. Accuracy is in percent of all 10,000 test images, mean over the last
        tenth of the run; that of slow clients on test images with the mix of labels that the slowest
        tenth of the devices have.

        ```
        ./anabranch experiment asynchrony
        ```
        """,
        Page.join(runs.of(runs.methods(PARTITION).get(0), PARTITION).keySet()),
        settings.rounds() * settings.updates());
    page.images(plots);
    page.line(
        """

        ## What it shows

        Difference in points after as many updates, by seeds:
        """);
    for (Claim claim : CLAIMS) {
      page.line(
          "- %s: %s.",
          claim.text(), claim.verdict(runs.differences(claim.method(), claim.than(), PARTITION)));
    }
    writeRealTime(page, runs);
    page.line(
        """

        ## How it was run

        - Fashion-MNIST as shipped (12,000 training images), `%s`, %d clients, one epoch an update,
          batches of %d.
        - An update takes the median device %.0f s, from the plan to its arrival. Times are log-normal,
          all quantiles of them in every run, so that the middle one of the slowest tenth takes %.0f
          times as long. Clients read what came out of a round %.1f s after its end.
        - The first table went through the job's functions in one thread, whose clock shows simulated time.
        - The clients' learning rate and that of the server were chosen for each method among as many
          (%s, then %s) on the seeds %s, with half of the training images and measured on the others.""",
        settings.partition(),
        settings.clients(),
        settings.batchSize(),
        settings.medianSeconds(),
        settings.slowness(),
        settings.announcementSeconds(),
        Page.join(grid().learningRates()),
        Page.join(grid().strengths()),
        Page.join(Cell.TUNING_SEEDS));
  }
}
