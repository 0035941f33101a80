// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.job.config.ValueType.Choice;
import anabranch.job.config.ValueType.Decimal;
import anabranch.job.config.ValueType.Method;
import anabranch.job.config.ValueType.TextMap;
import anabranch.job.config.ValueType.Toggle;
import anabranch.job.config.ValueType.WholeNumber;
import anabranch.udf.round.method.TrainingMethod;
import anabranch.udf.round.method.TrainingMethods;
import anabranch.udf.round.work.LocalWork;
import anabranch.udf.round.work.LocalWorks;
import anabranch.udf.stage.MemoryUse;
import java.util.Map;

/** How clients train. */
final class ClientKeys {

  static final KeyTable TABLE = new KeyTable();

  static final ConfigKey<Long> TRAINING_EPOCHS =
      TABLE.key(
          "training.epochs",
          new WholeNumber(1, 1_000_000),
          "1",
          "passes",
          "Local epochs per round.");
  static final ConfigKey<Long> TRAINING_STEPS =
      TABLE.key(
          "training.steps",
          new WholeNumber(0, 1_000_000),
          "0",
          "steps",
          "Local steps per round, instead of epochs; 0 uses `training.epochs`.");
  static final ConfigKey<LocalWork> TRAINING_ADAPTATION =
      TABLE.key(
          "training.adaptation",
          new Method<>(LocalWorks.ALL),
          "fixed",
          "Adapts the amount of [local work](triggers.md#local-work) to client drift.");
  static final ConfigKey<Long> TRAINING_BATCH_SIZE =
      TABLE.key(
          "training.batch-size",
          new WholeNumber(1, 1_000_000),
          "20",
          "samples",
          "Local batch size.");
  static final ConfigKey<Double> TRAINING_LEARNING_RATE =
      TABLE.key(
          "training.learning-rate",
          Decimal.above(0),
          "0.05",
          "Learning rate of the sites' optimizer.");
  static final ConfigKey<Double> TRAINING_MOMENTUM =
      TABLE.key(
          "training.momentum",
          Decimal.fromToBelow(0, 1),
          "0.0",
          "Momentum of the sites' optimizer; reset in every round.");
  static final ConfigKey<Double> TRAINING_PROXIMAL =
      TABLE.key(
          "training.proximal",
          Decimal.atLeast(0),
          "0.0",
          "μ of FedProx (arXiv 1812.06127), which keeps sites near the global model.");
  static final ConfigKey<Boolean> TRAINING_MASK_ABSENT_LABELS =
      TABLE.key(
          "training.mask-absent-labels",
          new Toggle(),
          "false",
          "Set the logits of labels that a site lacks to 0 in its loss (arXiv" + " 2010.01264).");
  static final ConfigKey<MemoryUse> TRAINING_MEMORY =
      TABLE.key(
          "training.memory",
          new Choice<>(MemoryUse.class),
          "auto",
          "How [low-memory sites](memory.md#settings) take part when rounds train the"
              + " whole model.");
  static final ConfigKey<TrainingMethod> TRAINING_METHOD =
      TABLE.key(
          "training.method",
          new Method<>(TrainingMethods.ALL),
          "fedavg",
          "[Client method](methods.md). It also sets the keys that it depends on.");

  static final ConfigKey<Map<String, String>> TRAINING_EXTRA =
      TABLE.key(
          "training.extra",
          new TextMap(),
          "{}",
          "Custom settings, passed to trainers in every plan.");

  private ClientKeys() {}
}
