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
import anabranch.experiments.Experiment;
import anabranch.experiments.Figures;
import anabranch.experiments.Hyperparameters;
import anabranch.experiments.Measurement;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Scale;
import anabranch.experiments.Workload;
import anabranch.testbed.federation.ExecutionMode;
import anabranch.training.data.FederatedDataset;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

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
              "Discounting stale updates helps FedBuff",
              FEDBUFF,
              FEDBUFF_CONSTANT,
              Kind.AT_MOST_WORSE,
              0),
          new Claim("It helps FedAsync", FEDASYNC, FEDASYNC_CONSTANT, Kind.AT_MOST_WORSE, 0),
          new Claim(
              "It helps FedBuff with 100 concurrent sites",
              FEDBUFF_ALL,
              FEDBUFF_ALL_CONSTANT,
              Kind.AT_MOST_WORSE,
              0),
          new Claim(
              "It helps FedAsync with 100 concurrent sites",
              FEDASYNC_ALL,
              FEDASYNC_ALL_CONSTANT,
              Kind.AT_MOST_WORSE,
              0));

  public Asynchrony() {
    super(
        "asynchrony",
        "Asynchronous rounds",
        "Compare how fast each round trigger reaches 80 percent accuracy with stragglers, in"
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
  public void lead(Page page, Runs<AsynchronySettings> runs) {
    page.line(
        """
        How fast each [round trigger](../../../docs/triggers.md) reaches 80%% accuracy when a few sites are much slower than the rest.
        """);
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

        The same runs through Kafka and Flink, with sites that actually wait:
        """);
    page.header("Method", "Seed", "Seconds to 80%", "Simulated", "Accuracy", "Simulated");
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
  public Advice advice(Runs<AsynchronySettings> runs) {
    var figures = new Figures<>(runs, PARTITION);
    double fedbuff = figures.mean(FEDBUFF, SECONDS_TO_80);
    double overSelection = figures.mean(OVER_SELECTION, SECONDS_TO_80);
    return new Advice()
        .choose(
            "Stragglers",
            "`round.trigger: fedbuff`",
            "%.1f times as fast as synchronous rounds; %+.1f points, and %+.1f on the stragglers' labels",
            figures.mean(SYNCHRONOUS, SECONDS_TO_80) / fedbuff,
            figures.difference(FEDBUFF, SYNCHRONOUS),
            figures.mean(FEDBUFF, SLOW_CLIENTS_ACCURACY)
                - figures.mean(SYNCHRONOUS, SLOW_CLIENTS_ACCURACY))
        .choose(
            "Stragglers with secure aggregation",
            "`cohort.over-selection: 1.3`",
            "%.1f times the time of `fedbuff`",
            overSelection / fedbuff)
        .choose(
            "Only time matters",
            "`fedbuff` with all sites training",
            "%+.1f points",
            figures.difference(FEDBUFF_ALL, SYNCHRONOUS))
        .claim(
            "Nguyen et al. 2022",
            "FedBuff is up to 2.5 times as efficient as FedAsync",
            "FedBuff takes %.1f times as long as FedAsync, with %+.1f points",
            fedbuff / figures.mean(FEDASYNC, SECONDS_TO_80),
            figures.difference(FEDBUFF, FEDASYNC));
  }

  @Override
  public void write(Page page, Runs<AsynchronySettings> runs, Map<String, CurvePlot> plots) {
    AsynchronySettings settings = runs.all().get(0).settings();
    page.line("## Results\n");
    page.header("Method", "Seconds to 80%", "Accuracy", "Settings");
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
              ConfiguredMethods.cell(
                  row.firstEntry().getValue().settings().configuration().stream()
                      .filter(key -> !key.equals("aggregation.optimizer=sgd(1.0)"))
                      .toList())));
    }
    page.line(
        """

        Seconds are simulated, until the mean of three consecutive measurements reaches 80%%. A dash means that
        some seed never does. Each run has %d updates, on seeds %s.
        """,
        settings.rounds() * settings.updates(),
        Page.join(runs.of(runs.methods(PARTITION).get(0), PARTITION).keySet()));
    page.images(plots);
    page.space();
    Claim.write(page, CLAIMS, runs, PARTITION);
    writeRealTime(page, runs);
    page.line(
        """

        ## Setup

        ```
        ./anabranch experiment asynchrony
        ```

        - %d sites share the bundled Fashion-MNIST by `%s`. An update is one epoch with batch size %d.
        - Answer times are log-normal, with a median of %.0f s and a 95th percentile of %.0f times that. Sites see a new plan
          %.1f s after a round ends.
        - [Tuning](../README.md#how-methods-are-compared) tried the learning rates %s, and then the server learning rates %s, on half of the training images.\
        """,
        settings.clients(),
        settings.partition(),
        settings.batchSize(),
        settings.medianSeconds(),
        settings.slowness(),
        settings.announcementSeconds(),
        Page.join(grid().learningRates()),
        Page.join(grid().strengths()));
  }
}
