// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.memory;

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
import java.util.HashMap;
import java.util.List;
import java.util.Map;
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
        "Emulated devices",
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

  /** A device's share of what the whole model needs above the fixed overhead. */
  private static double memoryShare(int device) {
    return 0.4 + 0.08 * device;
  }

  private static double coreShare(int device) {
    return 0.07 + 0.01 * device;
  }

  private static List<Device> devices(long wholeBytes) {
    return IntStream.range(0, CLIENTS)
        .mapToObj(
            i ->
                new Device(
                    MemoryNeed.FIXED + Math.round(memoryShare(i) * (wholeBytes - MemoryNeed.FIXED)),
                    coreShare(i)))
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
  public void lead(Page page, Runs<DeviceSettings> runs) {
    page.line(
        """
        [Spans](memory.md), FedAvg and [SCALEFL](scalefl.md) on processes with different memory limits and CPU shares.
        """);
  }

  @Override
  public void write(Page page, Runs<DeviceSettings> runs, Map<String, CurvePlot> plots) {
    page.header(
        "Method",
        "Seed",
        "Devices that train",
        "Seconds to 75%",
        "Total seconds",
        "Final accuracy");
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

        ## Setup

        ```
        ./anabranch experiment devices
        ```

        - Above a fixed overhead, the processes have %.1f to %.2f times the memory that the whole model needs. They get
          %.0f to %.0f%% of a core, in the same order. After training, each sleeps until its CPU time matches its share.
        - Times are wall-clock times of %d rounds through Kafka and Flink, including the loading of PyTorch.
          Accuracy is measured every other round, and the mean of three measurements must reach the target.
        - The network is `resnet` with a strided stem and batch normalization, which rules out micro-batches.
        - The bundled Fashion-MNIST, `%s`, 8 steps of 32 images per round, masked labels, no averaged
          version and an untuned learning rate of %s.""",
        memoryShare(0),
        memoryShare(CLIENTS - 1),
        100 * coreShare(0),
        100 * coreShare(CLIENTS - 1),
        runs.scale().rounds(),
        PARTITION,
        grid().usual().learningRate());
  }
}
