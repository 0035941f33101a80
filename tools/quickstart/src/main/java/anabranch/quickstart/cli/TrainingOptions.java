// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart.cli;

import anabranch.protocol.model.Stage;
import anabranch.training.memory.MemoryEstimate;
import anabranch.training.memory.MemoryNeed;
import anabranch.training.memory.ProbedTraining;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Option;

/** How a network is trained where memory is asked for. */
final class TrainingOptions {

  @Option(
      names = "--batch",
      paramLabel = "N",
      defaultValue = "32",
      description = "Batch size, as in training.batch-size (default: ${DEFAULT-VALUE}).")
  private int batch;

  @Option(
      names = "--momentum",
      paramLabel = "M",
      defaultValue = "0.9",
      description =
          "Optimizer momentum, as in training.momentum. 0 needs no buffers (default:"
              + " ${DEFAULT-VALUE}).")
  private double momentum;

  @Option(
      names = "--proximal",
      paramLabel = "MU",
      defaultValue = "0",
      description =
          "Weight of the proximal term, as in training.proximal. Above 0, a copy of the"
              + " received weights is kept (default: ${DEFAULT-VALUE}).")
  private double proximal;

  @Option(
      names = "--restricted",
      description = "Restrict training to the transmitted subspace, as with encoding.restricted.")
  private boolean restricted;

  @Option(
      names = "--no-curriculum",
      description = "Train stages without the nHSIC terms and their projection head.")
  private boolean noCurriculum;

  @Option(
      names = "--cuts",
      paramLabel = "N,...",
      description = "Short for --model-setting cuts=N,...")
  private String cuts;

  /**
   * @throws IllegalArgumentException if an option is out of range
   */
  void requireSound() {
    if (batch < 1) {
      throw new IllegalArgumentException("--batch must be at least 1, not " + batch);
    }
    if (!(momentum >= 0 && momentum < 1)) {
      throw new IllegalArgumentException(
          "--momentum must be at least 0 and below 1, not " + momentum);
    }
    if (!(proximal >= 0 && Double.isFinite(proximal))) {
      throw new IllegalArgumentException("--proximal must be at least 0, not " + proximal);
    }
  }

  /** The network with the cuts that are asked for. */
  ModelDefinition cut(ModelDefinition model) {
    if (cuts == null) {
      return model;
    }
    Map<String, String> settings = new HashMap<>(model.settings());
    settings.put("cuts", cuts);
    return Architecture.named(model.architecture()).define(settings);
  }

  int batch() {
    return batch;
  }

  /** Bytes that the optimizer keeps. */
  long optimizerBytes(MemoryEstimate account) {
    return account.optimizerBytes(momentum > 0, proximal > 0);
  }

  boolean dependence() {
    return !noCurriculum;
  }

  MemoryNeed need() {
    return new MemoryNeed(batch, momentum > 0, proximal > 0, restricted);
  }

  ProbedTraining workload(ModelDefinition model, List<Stage> stages) {
    return new ProbedTraining(
        model.architecture(), model.settings(), stages, batch, momentum, proximal, dependence());
  }
}
