// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import anabranch.local.LocalKeys;
import anabranch.protocol.privacy.Ciphers;
import anabranch.protocol.privacy.PrivacyLoss;
import anabranch.quickstart.report.Score;
import anabranch.training.data.FederatedDataset;
import anabranch.training.data.LocalData;
import anabranch.training.fleet.FleetClient;
import anabranch.training.model.ModelChoice;
import anabranch.training.model.ModelDefinition;
import anabranch.training.torch.TorchTrainer;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * What is trained, and who has which samples.
 *
 * @param data all samples
 * @param model the network, fitted to them
 * @param blockwise how the network is trained block by block, if it is
 * @param memoryBytes that each client gives to training; 0 where it does not say
 * @param keys of all parties
 * @param shares of the training samples, one a client
 * @param seed of the model's first values
 */
record LearningTask(
    FederatedDataset data,
    ModelDefinition model,
    Optional<BlockwiseTraining> blockwise,
    List<Long> memoryBytes,
    LocalKeys keys,
    List<LocalData> shares,
    long seed) {

  /** All samples are trained on: the test samples measure the model. */
  static final double HELD_OUT = 0;

  /**
   * Reads and divides the data.
   *
   * @throws IOException if a file is missing or damaged
   * @throws IllegalArgumentException if data, model, partition and clients do not fit each other
   */
  static LearningTask open(QuickstartSettings settings) throws IOException {
    FederatedDataset data = settings.dataset().open(Optional.ofNullable(settings.data()));
    ModelDefinition model = model(data, settings);
    Optional<BlockwiseTraining> blockwise =
        settings.scalefl() ? Optional.of(BlockwiseTraining.of(model, settings)) : Optional.empty();
    List<LocalData> shares =
        settings.partition().divide(data.train(), settings.clients(), settings.seed()).stream()
            .map(share -> LocalData.split(data.train().subset(share), HELD_OUT, settings.seed()))
            .toList();
    List<Long> memory =
        blockwise.map(stages -> stages.budgets().bytes()).orElseGet(() -> memory(model, settings));
    return new LearningTask(
        data,
        model,
        blockwise,
        memory,
        LocalKeys.generate(settings.protection(), Ciphers.LWE, settings.directory()),
        shares,
        settings.seed());
  }

  private static List<Long> memory(ModelDefinition model, QuickstartSettings settings) {
    List<Long> sizes = settings.memory();
    if (sizes.isEmpty()) {
      return Collections.nCopies(settings.clients(), 0L);
    }
    List<Long> memory =
        IntStream.range(0, settings.clients()).mapToObj(i -> sizes.get(i % sizes.size())).toList();
    FleetDivision division = new FleetDivision(model, settings.need(), memory);
    if (division.trainers() < memory.size()) {
      throw new IllegalArgumentException("--memory: " + division.warnings().get(0));
    }
    return memory;
  }

  private static ModelDefinition model(FederatedDataset data, QuickstartSettings settings) {
    if (!settings.scalefl()) {
      return ModelChoice.of(data, settings.architecture(), Map.of());
    }
    String architecture =
        settings.architecture() == null ? BlockwiseTraining.ARCHITECTURE : settings.architecture();
    return ModelChoice.of(data, architecture, BlockwiseTraining.MODEL_SETTINGS);
  }

  /**
   * The members of the fleet.
   *
   * @param trainer that they share
   */
  List<FleetClient> clients(TorchTrainer trainer) {

    return IntStream.range(0, shares.size())
        .mapToObj(i -> new FleetClient(trainer.on(shares.get(i)), memoryBytes.get(i)))
        .toList();
  }

  /** Keys of the federation that follow from it, each {@code key=value}. */
  List<String> configuration(QuickstartSettings settings) {
    List<String> all = new ArrayList<>(keys.settings());
    blockwise.ifPresent(stages -> all.addAll(stages.configuration()));
    if (settings.epsilon() > 0) {
      // As if every client were drawn in every round.
      List<Integer> samples = shares.stream().map(share -> share.train().size()).toList();
      all.add("noise.by=training");
      all.add("noise.epsilon=" + settings.epsilon());
      all.add(
          "noise.multiplier="
              + PrivacyLoss.multiplierOfTraining(
                  settings.training(), samples, settings.rounds(), settings.epsilon()));
    }
    return all;
  }

  /** Values of version 0, flat vectors by block index. */
  Map<Integer, float[]> initialWeights() {
    List<float[]> vectors = model.initialWeights(seed);
    Map<Integer, float[]> weights = new HashMap<>();
    for (int block = 0; block < vectors.size(); block++) {
      weights.put(block, vectors.get(block));
    }
    return weights;
  }

  /**
   * What its models are judged by, see {@link anabranch.training.evaluation.Evaluation#score()}.
   */
  Score score() {
    return data.classes() == 2 ? Score.AUC : Score.ACCURACY;
  }
}
