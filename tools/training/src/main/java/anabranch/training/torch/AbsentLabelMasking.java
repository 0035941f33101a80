// SPDX-License-Identifier: Apache-2.0
package anabranch.training.torch;

import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.ModelManifest;
import java.util.OptionalLong;

/**
 * Applies {@code training.mask-absent-labels} at one client, whatever the plan says.
 *
 * @param trainer a trainer that supports the setting
 */
public record AbsentLabelMasking(LocalTrainer trainer) implements LocalTrainer {

  @Override
  public long samples() {
    return trainer.samples();
  }

  @Override
  public TrainingResult train(TrainingTask task) throws InterruptedException {
    return trainer.train(masked(task));
  }

  @Override
  public TrainingResult evaluate(TrainingTask task) throws InterruptedException {
    return trainer.evaluate(task);
  }

  @Override
  public OptionalLong expectedMemory(ModelManifest manifest, Plan plan) {
    return trainer.expectedMemory(manifest, plan);
  }

  /** Returns the task with masking switched on. */
  public static TrainingTask masked(TrainingTask task) {
    TrainingSettings asked = task.settings();
    return task.withSettings(
        new TrainingSettings(
            asked.epochs(),
            asked.batchSize(),
            asked.learningRate(),
            asked.momentum(),
            asked.proximal(),
            asked.extra(),
            asked.steps(),
            true,
            asked.noise()));
  }
}
