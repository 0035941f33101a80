// SPDX-License-Identifier: Apache-2.0
package anabranch.training.torch;

import ai.djl.ndarray.NDArray;
import ai.djl.ndarray.NDManager;
import ai.djl.ndarray.types.Shape;
import ai.djl.training.GradientCollector;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.message.Assignment;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Stage;
import anabranch.protocol.model.Tensor;
import anabranch.training.data.Dataset;
import anabranch.training.data.LocalData;
import anabranch.training.data.Shuffle;
import anabranch.training.evaluation.Evaluation;
import anabranch.training.memory.MemoryEstimate;
import anabranch.training.memory.MemoryNeed;
import anabranch.training.model.Exit;
import anabranch.training.model.ModelDefinition;
import java.util.ArrayList;
import java.util.Collections;
import java.util.DoubleSummaryStatistics;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.locks.ReentrantLock;
import java.util.stream.IntStream;

/**
 * Stochastic gradient descent with DJL and PyTorch: softmax cross entropy, momentum, and the
 * proximal term of FedProx (arXiv:1812.06127) where the settings ask for it. Any number of clients
 * may share one; they train one after the other, in the order in which they came. Every gradient is
 * projected to the task's subspace, if it has one. How far it has come it keeps after every epoch
 * but the last, where the task has a place for it; who goes on there comes to the same bits. Where
 * a batch takes more memory than the client gives, it goes through the network in parts.
 *
 * <p>Its metrics are {@code loss} (mean cross entropy, nats) and {@code accuracy} (0 to 1), both
 * over the batches of the last epoch as they were met, and {@code seconds} (training alone, without
 * waiting). Where λ or γ of block-wise training is above 0 there are also {@code nhsicX} and {@code
 * nhsicY}, means over those of these batches for which they are defined, and {@code nhsicBatch},
 * the size of these batches: values compare only at equal size. With held-out samples there are
 * also {@code heldOutLoss}, {@code heldOutAccuracy}, {@code heldOutSamples} and, for two classes,
 * {@code heldOutAuc}: they measure the <em>received global</em> model on the client's held-out
 * samples, before training and in batches no larger than its. Averaged over the cohort that is
 * federated evaluation of the version that the round began with (Flower's client-side {@code
 * evaluate}).
 */
public final class TorchTrainer {

  /** DJL allows one gradient collector at a time in a JVM, so all trainers share this turn. */
  private static final ReentrantLock TURN = new ReentrantLock(true);

  private final KnownModels models;
  private final TorchEvaluator evaluator;

  /**
   * @param own networks that are known beside those that are shipped
   */
  public TorchTrainer(DjlModel... own) {
    this(KnownModels.with(own));
  }

  private TorchTrainer(KnownModels models) {
    this.models = models;
    this.evaluator = new TorchEvaluator(models);
  }

  /**
   * A trainer that knows networks made of the shipped layers, beside those that are shipped.
   *
   * @param own each with an architecture's name of its own
   */
  public static TorchTrainer of(ModelDefinition... own) {
    return new TorchTrainer(new KnownModels(List.of(own)));
  }

  /** This trainer with the samples of one client, for its participant. */
  public LocalTrainer on(LocalData data) {
    return new WithData(this, data);
  }

  private record WithData(TorchTrainer trainer, LocalData data) implements LocalTrainer {

    @Override
    public long samples() {
      return data.train().size();
    }

    @Override
    public TrainingResult train(TrainingTask task) throws InterruptedException {
      return trainer.train(task, data);
    }

    @Override
    public TrainingResult evaluate(TrainingTask task) throws InterruptedException {
      return trainer.evaluate(task, data);
    }

    @Override
    public OptionalLong expectedMemory(ModelManifest manifest, Plan plan) {
      return trainer.expectedMemory(manifest, plan, data);
    }
  }

  /**
   * Trains as {@link LocalTrainer#train} says.
   *
   * @param data held-out samples are measured with, never trained on
   */
  public TrainingResult train(TrainingTask task, LocalData data) throws InterruptedException {
    return train(task, Exit.ofOne(task.networkBlocks()), MutualDistillation.NONE, data);
  }

  /**
   * Trains the networks of all stages of the task's manifest together, in one forward pass with an
   * exit for each. Every exit learns from the labels and from what the others answer, as in DepthFL
   * (Kim et al. 2023), so that what is deep learns more than its own few samples tell. Measurements
   * are those of the deepest exit.
   *
   * @param task with the weights of the blocks of all stages, and without λ and γ
   * @param data as in {@link #train(TrainingTask, LocalData)}
   * @param distillation weight of what the exits learn from each other beside the labels, at least
   *     0; a single exit learns from the labels alone
   * @throws IllegalArgumentException as {@link #train(TrainingTask, LocalData)}, and if there are
   *     no stages, or one does not go on where the stage before ends
   * @throws InterruptedException if interrupted, while waiting for its turn or while training
   */
  public TrainingResult trainExits(TrainingTask task, LocalData data, double distillation)
      throws InterruptedException {
    if (task.lambda() != 0 || task.gamma() != 0) {
      throw new IllegalArgumentException(
          "λ and γ apply to a single stage: set them to 0 when training several exits");
    }
    List<Exit> exits = Exit.ofAll(task.manifest().stages());
    return train(task, exits, new MutualDistillation(distillation), data);
  }

  private TrainingResult train(
      TrainingTask task, List<Exit> exits, MutualDistillation distillation, LocalData data)
      throws InterruptedException {
    TURN.lockInterruptibly();
    try (NDManager manager = Torch.openManager()) {
      Map<String, Double> metrics = new HashMap<>(evaluateReceived(task, exits, data));
      TrainingResult trained = train(task, exits, distillation, data.train(), manager);
      metrics.putAll(trained.metrics());
      return new TrainingResult(trained.blocks(), trained.samples(), metrics);
    } finally {
      TURN.unlock();
    }
  }

  private TrainingResult evaluate(TrainingTask task, LocalData data) throws InterruptedException {
    TURN.lockInterruptibly();
    try {
      return new TrainingResult(
          Map.of(),
          Math.max(1, data.heldOut().size()),
          evaluateReceived(task, Exit.ofOne(task.networkBlocks()), data));
    } finally {
      TURN.unlock();
    }
  }

  /** As {@link LocalTrainer#expectedMemory} says. */
  public OptionalLong expectedMemory(ModelManifest manifest, Plan plan, LocalData data) {
    Assignment assignment = plan.assignment();
    try {
      Stage stage =
          manifest.stages().isEmpty()
              ? new Stage(assignment.trainBlocks(), othersThan(assignment.trainBlocks(), manifest))
              : new Stage(assignment.trainBlocks(), assignment.holdBlocks());
      MemoryEstimate account =
          account(manifest, stage, assignment.lambda() > 0, assignment.gamma() > 0);
      boolean restricted = plan.encoding().restricted();
      return OptionalLong.of(need(plan.training(), restricted, data.train()).least(account));
    } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
      // A network of the user's own layers, or one that training will refuse with a reason.
      return OptionalLong.empty();
    }
  }

  /** The most samples of a batch that go through the network at once. */
  private int samplesAtOnce(TrainingTask task, List<Exit> exits, Dataset data) {
    int batch = fullBatch(task.settings(), data);
    if (task.memoryBytes() == 0 || batch < 2) {
      return Math.max(1, batch);
    }
    List<Integer> held = new ArrayList<>(task.networkBlocks());
    // An evaluation takes no more than training the last block does.
    List<Integer> trained =
        task.trainBlocks().isEmpty() ? List.of(Collections.max(held)) : task.trainBlocks();
    held.removeAll(trained);
    try {
      MemoryEstimate account =
          exits.size() > 1
              ? MemoryEstimate.together(models.definition(task.manifest()))
              : account(
                  task.manifest(), new Stage(trained, held), task.lambda() > 0, task.gamma() > 0);
      return need(task.settings(), task.subspace() != null, data)
          .samplesWithin(task.memoryBytes(), account);
    } catch (IllegalArgumentException e) {
      // Layers of the user's own, whose memory nobody knows.
      return batch;
    }
  }

  private MemoryEstimate account(
      ModelManifest manifest, Stage stage, boolean ofInput, boolean ofLabels) {
    return MemoryEstimate.of(models.definition(manifest), stage, ofInput || ofLabels, ofLabels);
  }

  private static MemoryNeed need(TrainingSettings settings, boolean restricted, Dataset data) {
    return new MemoryNeed(
        fullBatch(settings, data), settings.momentum() > 0, settings.proximal() > 0, restricted);
  }

  /** Without stages the network consists of all blocks, whatever a plan trains. */
  private static List<Integer> othersThan(List<Integer> trained, ModelManifest manifest) {
    return manifest.deployedBlocks().stream().filter(block -> !trained.contains(block)).toList();
  }

  /**
   * In batches no larger than what training takes at once: a pass that keeps nothing takes no more
   * than one of as many samples that does, so whoever has the memory to train has that to measure.
   */
  private Map<String, Double> evaluateReceived(
      TrainingTask task, List<Exit> exits, LocalData data) {
    if (data.heldOut().size() == 0) {
      return Map.of();
    }
    Evaluation received =
        evaluator.evaluate(
            task.manifest(),
            Exit.deepest(exits),
            task.weights(),
            data.heldOut(),
            samplesAtOnce(task, exits, data.train()));
    Map<String, Double> metrics = new HashMap<>();
    metrics.put("heldOutLoss", received.loss());
    metrics.put("heldOutAccuracy", received.accuracy());
    metrics.put("heldOutSamples", (double) received.samples());
    received.auc().ifPresent(auc -> metrics.put("heldOutAuc", auc));
    // An update with a metric that is not finite is refused, and a model can have infinite loss.
    metrics.values().removeIf(value -> !Double.isFinite(value));
    return metrics;
  }

  TrainingResult train(
      TrainingTask task,
      List<Exit> exits,
      MutualDistillation distillation,
      Dataset data,
      NDManager manager)
      throws InterruptedException {
    long start = System.nanoTime();
    TrainingSettings settings = task.settings();
    Set<Integer> trained = Set.copyOf(task.trainBlocks());
    DependenceTerms terms = new DependenceTerms(task.lambda(), task.gamma());
    Optional<TrainedSoFar> soFar = TrainedSoFar.of(task);
    Map<Integer, float[]> weights = new HashMap<>(task.weights());
    soFar.ifPresent(kept -> weights.putAll(kept.weights()));
    Network network =
        Network.load(models, task.manifest(), exits, weights, trained, terms.gamma() > 0, manager);
    network.requireFits(data);
    SgdOptimizer optimizer = optimizer(task, network, soFar.orElse(null), manager);
    GradientProjection projection = GradientProjection.of(task, network, manager);
    NoisyGradient noisy =
        settings.noise() == null || settings.noise().protectsClients()
            ? null
            : new NoisyGradient(task, network, manager);
    Staging staging = new Staging();
    NDArray mask = settings.maskAbsentLabels() ? manager.create(presentLabels(data)) : null;
    Objective objective = new Objective(terms, distillation, mask);

    SplittableRandom random = new SplittableRandom(task.seed());
    int[] order = IntStream.range(0, data.size()).toArray();
    int fullBatch = fullBatch(settings, data);
    int atOnce = samplesAtOnce(task, exits, data);
    Progress epoch = new Progress(fullBatch);
    int done = soFar.map(TrainedSoFar::epochs).orElse(0);
    int stepsLeft = settings.stepsOf(order.length);
    for (int i = 0; stepsLeft > 0; i++) {
      Shuffle.inPlace(order, random);
      if (i < done) {
        stepsLeft -= (order.length + settings.batchSize() - 1) / settings.batchSize();
        continue;
      }
      epoch = new Progress(fullBatch);
      for (int from = 0;
          from < order.length && stepsLeft > 0;
          from += settings.batchSize(), stepsLeft--) {
        if (Thread.interrupted()) {
          throw new InterruptedException("training was interrupted in epoch " + i);
        }
        int to = Math.min(order.length, from + settings.batchSize());
        if (noisy != null) {
          noisy.compute(data, settings.batchSize(), manager);
        }
        for (int begin = from; noisy == null && begin < to; begin += atOnce) {
          Batch part = Batch.of(data, order, begin, Math.min(to, begin + atOnce));
          double share = (double) part.size() / (to - from);
          addGradients(network, objective, part, share, staging, manager, epoch);
        }
        projection.apply();
        optimizer.step();
      }
      if (stepsLeft > 0) {
        // Not behind the last: its measurements would be lost.
        TrainedSoFar.keep(task, i + 1, network, optimizer);
      }
    }

    Map<Integer, float[]> blocks = new HashMap<>();
    task.trainBlocks().forEach(block -> blocks.put(block, network.vectorOf(block)));
    Map<String, Double> metrics =
        noisy == null
            ? epoch.metrics()
            : new HashMap<>(Map.of(Noise.STEPS, (double) settings.stepsOf(order.length)));
    metrics.put("steps", (double) settings.stepsOf(order.length));
    metrics.put("seconds", (System.nanoTime() - start) / 1e9);
    return new TrainingResult(blocks, data.size(), metrics);
  }

  /**
   * @param soFar null at the beginning
   */
  private static SgdOptimizer optimizer(
      TrainingTask task, Network network, TrainedSoFar soFar, NDManager manager) {
    SgdOptimizer optimizer = new SgdOptimizer(task.settings());
    Staging staging = new Staging();
    int tensors = 0;
    for (int block : task.trainBlocks()) {
      for (Tensor tensor : network.trainedTensorsOf(block)) {
        NDArray leaf = network.array(tensor.name());
        if (soFar == null) {
          optimizer.add(leaf);
          continue;
        }
        Shape shape = leaf.getShape();
        optimizer.addAgain(
            leaf,
            task.settings().momentum() > 0
                ? staging.copy(soFar.velocities().get(tensors++), 0, shape, manager)
                : null,
            task.settings().proximal() > 0
                ? staging.copy(task.weights().get(block), tensor.offset(), shape, manager)
                : null);
      }
    }
    return optimizer;
  }

  /** Samples in a batch that is not cut short by the end of the epoch. */
  private static int fullBatch(TrainingSettings settings, Dataset data) {
    return Math.min(settings.batchSize(), data.size());
  }

  /** For each class 1 if a sample has it, else 0. */
  private static float[] presentLabels(Dataset data) {
    float[] present = new float[data.classes()];
    for (int sample = 0; sample < data.size(); sample++) {
      present[data.label(sample)] = 1;
    }
    return present;
  }

  /**
   * What is minimised.
   *
   * @param terms that are subtracted
   * @param distillation between the exits
   * @param mask factor of each class's logit, or null for none
   */
  private record Objective(DependenceTerms terms, MutualDistillation distillation, NDArray mask) {

    List<NDArray> masked(List<NDArray> exits) {
      return mask == null ? exits : exits.stream().map(logits -> logits.mul(mask)).toList();
    }
  }

  /**
   * Adds the gradients of a batch, or of a part of one, to those in the network's tensors.
   *
   * @param share of the batch's samples that are in this part, 1 for all
   */
  private static void addGradients(
      Network network,
      Objective objective,
      Batch batch,
      double share,
      Staging staging,
      NDManager manager,
      Progress progress) {
    try (NDManager scratch = manager.newSubManager();
        GradientCollector collector = Torch.engine().newGradientCollector()) {
      NDArray input = batch.featuresIn(scratch, staging);
      DependenceTerms terms = objective.terms();
      ForwardPass pass = network.forward(input, terms.observation(batch.size()));
      List<NDArray> exits = objective.masked(pass.exits());
      NDArray logits = exits.get(exits.size() - 1);
      NDArray labels = scratch.create(batch.labels());
      NDArray loss = MutualDistillation.crossEntropy(logits, labels);
      NDArray ofAllExits = objective.distillation().addTo(loss, exits, labels);
      if (pass.features() == null) {
        collector.backward(share == 1 ? ofAllExits : Operations.scaled(ofAllExits, share));
      } else {
        DependenceTerms.Loss whole = terms.addTo(ofAllExits, pass.features(), batch, input);
        collector.backward(whole.root());
        progress.add(batch, whole.dependence());
      }
      progress.add(batch, loss.getFloat(), logits.toFloatArray());
    }
  }

  /** Measurements over the batches of an epoch. */
  private static final class Progress {

    private final int batchSize;
    private double lossSum;
    private long correct;
    private long samples;
    private final DoubleSummaryStatistics inputDependence = new DoubleSummaryStatistics();
    private final DoubleSummaryStatistics labelDependence = new DoubleSummaryStatistics();

    Progress(int batchSize) {
      this.batchSize = batchSize;
    }

    void add(Batch batch, DependenceTerms.Dependence dependence) {
      // The values depend on the size of the batch, so a smaller last one has no place in the mean.
      if (batch.size() == batchSize) {
        dependence.ofInput().ifPresent(inputDependence);
        dependence.ofLabels().ifPresent(labelDependence);
      }
    }

    void add(Batch batch, float meanLoss, float[] logits) {
      lossSum += meanLoss * (double) batch.size();
      correct += batch.countCorrect(logits);
      samples += batch.size();
    }

    Map<String, Double> metrics() {
      Map<String, Double> metrics = new HashMap<>();
      metrics.put("loss", lossSum / samples);
      metrics.put("accuracy", (double) correct / samples);
      putMean(metrics, "nhsicX", inputDependence);
      putMean(metrics, "nhsicY", labelDependence);
      return metrics;
    }

    private void putMean(Map<String, Double> metrics, String name, DoubleSummaryStatistics values) {
      if (values.getCount() > 0) {
        metrics.put(name, values.getAverage());
        metrics.put("nhsicBatch", (double) batchSize);
      }
    }
  }
}
