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
          "Over a client's samples in a round. More means fewer rounds and more drift.");
  static final ConfigKey<Long> TRAINING_STEPS =
      TABLE.key(
          "training.steps",
          new WholeNumber(0, 1_000_000),
          "0",
          "steps",
          "Of every client in a round, whatever its samples, in place of whole epochs; 0 leaves it at"
              + " `training.epochs`.");
  static final ConfigKey<LocalWork> TRAINING_ADAPTATION =
      TABLE.key(
          "training.adaptation",
          new Method<>(LocalWorks.ALL),
          "fixed",
          "Whether clients train less between two aggregations while they drift apart; see"
              + " [triggers.md](triggers.md#how-much-clients-train).");
  static final ConfigKey<Long> TRAINING_BATCH_SIZE =
      TABLE.key(
          "training.batch-size", new WholeNumber(1, 1_000_000), "20", "samples", "Of a step.");
  static final ConfigKey<Double> TRAINING_LEARNING_RATE =
      TABLE.key(
          "training.learning-rate",
          Decimal.above(0),
          "0.05",
          "Step size of the clients' optimizer.");
  static final ConfigKey<Double> TRAINING_MOMENTUM =
      TABLE.key(
          "training.momentum",
          Decimal.fromToBelow(0, 1),
          "0.0",
          "Of the clients' optimizer; it begins anew in every round.");
  static final ConfigKey<Double> TRAINING_PROXIMAL =
      TABLE.key(
          "training.proximal",
          Decimal.atLeast(0),
          "0.0",
          "μ of FedProx (arXiv 1812.06127), which holds clients near the global model. Block-wise"
              + " training has the term too; the weight that its paper used is not published.");
  static final ConfigKey<Boolean> TRAINING_MASK_ABSENT_LABELS =
      TABLE.key(
          "training.mask-absent-labels",
          new Toggle(),
          "false",
          "Whether logits of labels that a client does not have count 0 in its loss, so that it does"
              + " not push away what others know of them (arXiv 2010.01264).");
  static final ConfigKey<MemoryUse> TRAINING_MEMORY =
      TABLE.key(
          "training.memory",
          new Choice<>(MemoryUse.class),
          "auto",
          "Where rounds train the whole model: with `auto` every client trains as much of it as its"
              + " memory admits, with `whole` only those are drawn who can train all, with `manual`"
              + " `cohort.required-memory` alone decides; see [memory.md](memory.md).");
  static final ConfigKey<TrainingMethod> TRAINING_METHOD =
      TABLE.key(
          "training.method",
          new Method<>(TrainingMethods.ALL),
          "fedavg",
          "What clients keep from round to round, with the keys that this takes; see [methods.md](methods.md).");

  static final ConfigKey<Map<String, String>> TRAINING_EXTRA =
      TABLE.key(
          "training.extra",
          new TextMap(),
          "{}",
          "Travels in every plan, for trainers of your own.");

  private ClientKeys() {}
}
