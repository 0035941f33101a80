// SPDX-License-Identifier: Apache-2.0
package anabranch.client.train;

import anabranch.client.data.LocalData;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.ModelManifest;
import java.util.OptionalLong;

/** Adapts a trainer that takes its data as an argument to the current methods. */
@Deprecated
record BoundTrainer(LocalTrainer trainer, LocalData data) implements LocalTrainer {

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
    return trainer.evaluate(task);
  }

  @Override
  public OptionalLong expectedMemory(ModelManifest manifest, Plan plan) {
    return trainer.expectedMemory(manifest, plan, data);
  }
}
