// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.memory;

import anabranch.experiments.Advice;
import anabranch.experiments.Cell;
import anabranch.experiments.ConfiguredMethods;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.ExecutionMode;
import anabranch.experiments.Experiment;
import anabranch.experiments.FleetWorkload;
import anabranch.experiments.Hyperparameters;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Scale;
import anabranch.experiments.Settings;
import anabranch.experiments.ValidationSplit;
import anabranch.experiments.Workload;
import anabranch.experiments.federation.ClusterFederation;
import anabranch.experiments.federation.CompletedRound;
import anabranch.job.config.FederationConfig;
import anabranch.training.data.DatasetCatalog;
import anabranch.training.data.FederatedDataset;
import anabranch.training.data.LocalData;
import anabranch.training.fleet.Device;
import anabranch.training.fleet.Fleet;
import anabranch.training.fleet.FleetClient;
import anabranch.training.fleet.FleetData;
import anabranch.training.fleet.MemoryBudgets;
import anabranch.training.memory.MemoryEstimate;
import anabranch.training.memory.MemoryNeed;
import anabranch.training.model.ModelChoice;
import anabranch.training.model.ModelDefinition;
import anabranch.training.torch.TorchTrainer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.IntStream;

/** SCALEFL's testbed, emulated: ten processes, each with its own memory and share of a core. */
public final class Devices extends Experiment<Devices.DeviceSettings> {

  /**
   * All that the model of a run depends on; its time depends on the machine too.
   *
   * @param configuration keys of {@code federation.yaml}, each {@code key=value}
   * @param scenario notation of the split
   */
  public record DeviceSettings(
      String method,
      List<String> configuration,
      String scenario,
      long seed,
      int rounds,
      double learningRate)
      implements Settings {

    @Override
    public ExecutionMode where() {
      return ExecutionMode.CLUSTER;
    }

    @Override
    public boolean isMeasured(long round) {
      return round % 2 == rounds % 2;
    }
  }

  private static final String PARTITION = "dirichlet(0.5)";
  private static final int CLIENTS = 10;
  private static final int HEAP_MIB = 96;
  private static final double GOAL = 75;
  private static final String SECONDS = "roundSeconds";
  private static final String TO_GOAL = "secondsTo75";

  /** Batch normalisation, as in the paper: no batch may be divided. */
  private static final Map<String, String> NETWORK = Map.of("stem", "strided", "norm", "batch");

  private static final MemoryNeed NEED = new MemoryNeed(32, true, false);

  private static final ConfiguredMethods METHODS =
      new ConfiguredMethods()
          .with(Memory.SPANS, "training.memory=auto")
          .with(Memory.FEDAVG, "training.memory=whole")
          .with(
              Memory.SCALEFL,
              "schedule.blocks=round-robin",
              "curriculum.lambda.from=1",
              "curriculum.lambda.to=0.1",
              "curriculum.gamma.from=0.1",
              "curriculum.gamma.to=1");

  public Devices() {
    super(
        "devices",
        "Devices with little memory and slow processors",
        "Train ten processes with limited memory and CPU through Kafka and Flink, in real"
            + " time. A run takes a few minutes and 5 GB.",
        DeviceSettings.class,
        new Scale(40, Scale.SHIPPED_SAMPLES),
        new Scale(4, Scale.SHIPPED_SAMPLES),
        Hyperparameters.Grid.untuned(0.02));
  }

  @Override
  public List<Cell> cells() {
    return Cell.CLAIM_SEEDS.stream()
        .limit(3)
        .flatMap(seed -> METHODS.names().stream().map(method -> new Cell(method, PARTITION, seed)))
        .toList();
  }

  @Override
  public List<Cell> quickCells() {
    return cells().subList(0, 1);
  }

  @Override
  public DeviceSettings settings(
      Cell cell, Hyperparameters knobs, Scale scale, ExecutionMode where) {
    List<String> keys = new ArrayList<>(METHODS.keys(cell.method()));
    keys.addAll(
        List.of(
            "training.batch-size=" + NEED.batch(),
            "training.momentum=0.9",
            "training.steps=8",
            "training.mask-absent-labels=true"));
    return new DeviceSettings(
        cell.method(), keys, cell.scenario(), cell.seed(), scale.rounds(), knobs.learningRate());
  }

  /** From 0.4 to 1.12 of what the whole model takes, and from 0.07 to 0.16 of a core. */
  private static List<Device> devices(long wholeBytes) {
    return IntStream.range(0, CLIENTS)
        .mapToObj(
            i ->
                new Device(
                    MemoryNeed.FIXED
                        + Math.round((0.4 + 0.08 * i) * (wholeBytes - MemoryNeed.FIXED)),
                    0.07 + 0.01 * i))
        .toList();
  }

  @Override
  public Workload workload(DeviceSettings settings, FederatedDataset data) {
    Map<String, String> network = new HashMap<>(NETWORK);
    ModelDefinition uncut = ModelChoice.of(data, "resnet", network);
    long whole = NEED.least(MemoryEstimate.of(uncut, MemoryEstimate.whole(uncut), false));
    network.put("cuts", settings.method().equals(Memory.SCALEFL) ? "2,4,6" : "");
    ModelDefinition model = ModelChoice.of(data, "resnet", network);
    List<Long> required =
        model.stages().isEmpty()
            ? List.of(settings.method().equals(Memory.FEDAVG) ? whole : 0)
            : model.stages().stream()
                .map(stage -> NEED.least(MemoryEstimate.of(model, stage, true)))
                .toList();
    List<Device> devices = devices(whole);
    List<String> keys = new ArrayList<>(settings.configuration());
    keys.addAll(
        new MemoryBudgets(devices.stream().map(Device::memoryBytes).toList())
            .cohort(CLIENTS, required));
    List<LocalData> shares =
        ValidationSplit.of(data, 1, settings.seed())
            .shares(settings.scenario(), CLIENTS, settings.seed());
    return new FleetWorkload(
        model, FleetClient.sharing(new TorchTrainer(), shares), data.test(), keys) {
      private double seconds;

      @Override
      public void run(
          Settings run,
          Function<String, FederationConfig> config,
          Consumer<CompletedRound> completed)
          throws Exception {
        FleetData own =
            new FleetData(
                DatasetCatalog.FASHION_MNIST, null, run.scenario(), CLIENTS, run.seed(), 0);
        new ClusterFederation(
                config,
                model,
                model.initialWeights(run.seed()),
                (fleet, listeners) ->
                    Fleet.startProcesses(fleet, own, devices, HEAP_MIB, listeners),
                true)
            .run(completed);
      }

      @Override
      public Map<String, Double> observe(CompletedRound round, boolean measured) {
        seconds += round.report().timing().seconds();
        return Map.of(SECONDS, seconds);
      }

      @Override
      public Map<String, Double> figures(List<Run.Point> points) {
        Map<String, Double> figures = new HashMap<>(Map.of(SECONDS, seconds));
        Run.Point.reaching(points, GOAL)
            .ifPresent(point -> figures.put(TO_GOAL, point.figures().get(SECONDS)));
        return figures;
      }
    };
  }

  @Override
  public List<String> columns() {
    return List.of("method", "seed", "accuracy", TO_GOAL, SECONDS, "participation");
  }

  @Override
  public Optional<String> conclusion(Runs<DeviceSettings> runs) {
    return runs.all().stream()
        .filter(run -> run.settings().seed() == 1 && run.figures().containsKey(TO_GOAL))
        .min(Comparator.comparingDouble(run -> run.figure(TO_GOAL)))
        .map(
            run ->
                Page.format(
                    "On ten devices of which two can train the whole model, `%s` is the first to reach %.0f %%"
                        + " with seed 1; one seed bounds nothing.",
                    run.settings().method(), GOAL));
  }

  @Override
  public Advice advice() {
    return new Advice()
        .choose(
            "few devices can train the whole model",
            "`training.memory: auto`, the default",
            "rounds wait for slower devices");
  }

  @Override
  public void write(Page page, Runs<DeviceSettings> runs, Map<String, CurvePlot> plots) {
    page.header(
        "method",
        "seed",
        "devices that train",
        "seconds to 75 %",
        "seconds for all rounds",
        "accuracy then");
    for (Run<DeviceSettings> run : runs.all()) {
      page.line(
          "| `%s` | %d | %.0f | %s | %.0f | %.1f |",
          run.settings().method(),
          run.settings().seed(),
          CLIENTS * run.participation(),
          run.figures().containsKey(TO_GOAL)
              ? Page.format("%.0f", run.figure(TO_GOAL))
              : Page.NOTHING,
          run.figure(SECONDS),
          run.accuracy());
    }
    page.line(
        """

        ```
        ./anabranch experiment devices
        ```

        Ten processes declare from 0.4 to 1.12 of the memory that the whole model takes, and have from 7 to 16 %% of a
        core, the richest the most: after its training each waits until the processor time that it took is its share.
        Seconds are real, of %d rounds through a broker and Flink, the loading of PyTorch included; the goal is reached
        by the mean of three measurements, one every other round. ResNet[2,2,2,2] 8-16-32-64 with a strided stem and
        batch normalisation, so no batch is divided; Fashion-MNIST as shipped, `%s`, 8 steps of 32 images a
        round, masked labels, single versions. Nothing is tuned: all have the learning rate %s.""",
        runs.scale().rounds(), PARTITION, grid().usual().learningRate());
  }
}
