// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.scalefl;

import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.experiments.ValidationSplit;
import anabranch.experiments.Workload;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Stage;
import anabranch.training.data.Dataset;
import anabranch.training.data.FederatedDataset;
import anabranch.training.data.LocalData;
import anabranch.training.fleet.FleetClient;
import anabranch.training.fleet.MemoryBudgets;
import anabranch.training.memory.MemoryEstimate;
import anabranch.training.memory.MemoryNeed;
import anabranch.training.model.ModelChoice;
import anabranch.training.model.ModelDefinition;
import anabranch.training.torch.TorchEvaluator;
import anabranch.training.torch.TorchTrainer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;

/**
 * What a run trains: the federation's model, the clients with their data and memory, and what each
 * of them trains in which stage.
 */
public class ScaleflWorkload implements Workload {

  private static final String NETWORK = "resnet";

  /** Model settings that also apply to the uncut network and to slices. */
  private static final List<String> SHARED = List.of("stem", "layers", "widths", "norm");

  /** Sixteenths of the channels that a slice can have: the shares of HeteroFL, and 3/4. */
  private static final List<Integer> SIXTEENTHS = List.of(16, 12, 8, 4, 2, 1);

  private static final int ALL = 16;

  /** Of versions of a manifest by which only weights are read. */
  private static final int RING = 2;

  private final ScaleflSettings settings;
  private final Method method;
  private final FederatedDataset data;
  private final ModelDefinition model;
  private final MemoryBudgets budgets;
  private final ToLongFunction<MemoryEstimate> demand;
  private final List<LocalData> shares;
  private final Dataset measured;

  /** For each client the network that it trains a stage or all of. */
  private final List<ModelDefinition> trained = new ArrayList<>();

  /** Memory is as accounted, with whole batches. */
  ScaleflWorkload(ScaleflSettings settings, FederatedDataset data) {
    this(
        settings,
        data,
        need(settings)::accounted,
        whole ->
            MemoryBudgets.draw(
                need(settings).accounted(whole), settings.clients(), settings.seed()));
  }

  /**
   * @param demand bytes that a client must have for a training
   * @param memories of the clients, given what training the whole model takes
   */
  protected ScaleflWorkload(
      ScaleflSettings settings,
      FederatedDataset data,
      ToLongFunction<MemoryEstimate> demand,
      Function<MemoryEstimate, MemoryBudgets> memories) {
    this.demand = demand;
    this.settings = settings;
    this.method = Method.named(settings.method());
    this.data = data;
    ModelDefinition full = full();
    // Methods are paired: the same seed gives clients the same memory, whatever their loss has.
    ModelDefinition uncut = network(Map.of());
    this.budgets = memories.apply(MemoryEstimate.of(uncut, MemoryEstimate.whole(uncut), false));
    this.model =
        switch (method.part()) {
          case LINEAR -> ModelChoice.of(data, "mlp", Map.of("hidden", ""));
          case NARROW_FOR_ALL -> widest(budgets.least());
          case FIRST_LAYERS -> DepthSlice.federated(full);
          default -> full;
        };
    for (long budget : budgets.bytes()) {
      trained.add(
          switch (method.part()) {
            case LEADING_CHANNELS, ROLLING_CHANNELS -> widest(budget);
            case FIRST_LAYERS -> deepest(budget);
            default -> model;
          });
    }
    ValidationSplit part = ValidationSplit.of(data, settings.trainingShare(), settings.seed());
    this.measured = part.measured();
    this.shares = part.shares(settings.partition(), settings.clients(), settings.seed());
  }

  private ModelDefinition network(Map<String, String> chosen) {
    Map<String, String> all = new HashMap<>(chosen);
    SHARED.forEach(key -> all.computeIfAbsent(key, settings.modelSettings()::get));
    return ModelChoice.of(data, NETWORK, all);
  }

  /** The network that a method divides, or trains as a whole. */
  private ModelDefinition full() {
    ModelDefinition network = network(settings.modelSettings());
    return method.part() == Method.Part.FIRST_LAYERS ? DepthSlice.network(network) : network;
  }

  /** The widest network that trains in so much memory; the narrowest of all if none does. */
  private ModelDefinition widest(long budget) {
    ModelDefinition slice = null;
    for (int sixteenths : SIXTEENTHS) {
      slice = slice(sixteenths);
      if (bytes(slice, MemoryEstimate.whole(slice)) <= budget) {
        return slice;
      }
    }
    return slice;
  }

  /** Normalises over as many channels a group as the wide network; over all if it has fewer. */
  private ModelDefinition slice(int sixteenths) {
    String widths =
        Arrays.stream(network(Map.of()).settings().get("widths").split(","))
            .map(Integer::parseInt)
            .map(width -> String.valueOf(-Math.floorDiv(-width * sixteenths, ALL)))
            .collect(Collectors.joining(","));
    int groups = Math.max(1, ChannelSlice.GROUPS * sixteenths / ALL);
    return network(Map.of("widths", widths, "groups", String.valueOf(groups)));
  }

  /** The most exits that train together in so much memory; the first alone if none does. */
  private ModelDefinition deepest(long budget) {
    ModelDefinition network = full();
    for (int depth = network.stages().size(); depth > 1; depth--) {
      ModelDefinition own = DepthSlice.prefix(network, depth);
      if (demand.applyAsLong(MemoryEstimate.together(own)) <= budget) {
        return own;
      }
    }
    return DepthSlice.prefix(network, 1);
  }

  private long bytes(ModelDefinition network, Stage stage) {
    Method equipped = method.equippedAs();
    return demand.applyAsLong(
        MemoryEstimate.of(network, stage, equipped.hasCurriculum(), equipped.gamma()));
  }

  protected final MemoryBudgets budgets() {
    return budgets;
  }

  protected final List<LocalData> shares() {
    return shares;
  }

  protected static MemoryNeed need(ScaleflSettings settings) {
    return new MemoryNeed(settings.batchSize(), settings.momentum() > 0, false);
  }

  private MemoryEstimate account(ModelDefinition network, Stage stage) {
    return MemoryEstimate.of(network, stage, method.hasCurriculum(), method.gamma());
  }

  @Override
  public ModelDefinition model() {
    return model;
  }

  /** Values of what is measured, without a projection head: of DepthFL with all its exits. */
  @Override
  public long parameters() {
    if (method.part() == Method.Part.FIRST_LAYERS) {
      return MemoryEstimate.together(full()).parameters();
    }
    MemoryEstimate deployed = account(model, stageOf(model, model.stages().size()));
    return deployed.parameters() - deployed.head();
  }

  /** Measures what a federation would deploy: the deployed model, of DepthFL all its exits. */
  @Override
  public double accuracy(ModelManifest manifest, Map<Integer, float[]> weights) {
    if (method.part() == Method.Part.FIRST_LAYERS) {
      ModelDefinition network = full();
      return TorchEvaluator.of(network)
          .evaluateExits(network.manifest(RING), weights, measured)
          .accuracy();
    }
    return Workload.super.accuracy(manifest, weights);
  }

  @Override
  public Dataset measured() {
    return measured;
  }

  @Override
  public List<FleetClient> clients() {
    TorchTrainer trainer = trainer();
    List<FleetClient> clients = new ArrayList<>();
    for (int i = 0; i < shares.size(); i++) {
      LocalTrainer own = trainer(trainer, shares.get(i), trained.get(i));
      clients.add(new FleetClient(own, budgets.bytes().get(i)));
    }
    return clients;
  }

  private TorchTrainer trainer() {

    return method.part() == Method.Part.FIRST_LAYERS ? TorchTrainer.of(model) : new TorchTrainer();
  }

  private LocalTrainer trainer(TorchTrainer trainer, LocalData share, ModelDefinition own) {
    return switch (method.part()) {
      case LEADING_CHANNELS -> new SlicedTrainer(onShare(trainer, share), model, own, false);
      case ROLLING_CHANNELS -> new SlicedTrainer(onShare(trainer, share), model, own, true);
      case FIRST_LAYERS -> new DepthTrainer(trainer, share, own, settings.rounds());
      default -> new Budgeted(onShare(trainer, share));
    };
  }

  /** The trainer of one client's samples. */
  LocalTrainer onShare(TorchTrainer trainer, LocalData share) {
    return trainer.on(share);
  }

  /** A budget says what its client may train; the simulation computes whole batches. */
  private record Budgeted(LocalTrainer trainer) implements LocalTrainer {

    @Override
    public long samples() {
      return trainer.samples();
    }

    @Override
    public TrainingResult train(TrainingTask task) throws InterruptedException {
      return trainer.train(task.withMemory(0));
    }
  }

  private List<Stage> stages() {
    return model.stages().isEmpty() ? List.of(MemoryEstimate.whole(model)) : model.stages();
  }

  /** What each stage demands of a client, in bytes; what nobody lacks where nothing is demanded. */
  private List<Long> required() {
    if (method == Method.FEDAVG_UNLIMITED) {
      return List.of(0L);
    }
    if (method.slices()) {
      ModelDefinition least = widest(0);
      return List.of(bytes(least, MemoryEstimate.whole(least)));
    }
    if (method.part() == Method.Part.FIRST_LAYERS) {
      return List.of(demand.applyAsLong(MemoryEstimate.together(deepest(0))));
    }
    return stages().stream().map(stage -> bytes(model, stage)).toList();
  }

  /** The network that a client trains a stage or all of. */
  ModelDefinition trained(int client) {
    return trained.get(client);
  }

  @Override
  public MemoryEstimate account(int client, int stage) {
    ModelDefinition network = trained(client);
    return method.part() == Method.Part.FIRST_LAYERS
        ? MemoryEstimate.together(network)
        : account(network, stageOf(network, stage));
  }

  private static Stage stageOf(ModelDefinition network, int stage) {
    return network.stages().isEmpty()
        ? MemoryEstimate.whole(network)
        : network.stages().get(stage - 1);
  }

  /**
   * @throws IllegalArgumentException if no client has the memory for a stage
   */
  @Override
  public List<String> configuration() {
    List<String> keys = new ArrayList<>(budgets.cohort(settings.cohort(), required()));
    keys.add("training.epochs=" + settings.epochs());
    keys.add("training.batch-size=" + settings.batchSize());
    keys.add("training.momentum=" + settings.momentum());
    keys.add("training.memory=manual");
    keys.add("training.mask-absent-labels=" + method.masksAbsentLabels());
    keys.addAll(settings.configuration());
    return keys;
  }
}
