// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import anabranch.client.state.MethodState;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import java.util.Set;

/**
 * Beside the federation's model a client trains its own, with λ/2·‖v − w‖² in the loss (Li et al.,
 * arXiv 2012.04221).
 */
public final class SecondModel implements ClientMethod {

  @Override
  public Set<String> names() {
    return Set.of("ditto");
  }

  @Override
  public TrainingResult train(TrainingTask task, LocalTrainer trainer, MethodState state)
      throws InterruptedException {
    TrainingResult shared = trainer.train(task);
    TrainingTask own =
        task.withWeights(task.ofBlocks(block -> PersonalModel.of(task, block, state)))
            .withSubspace(null)
            .drawnTo(task.weights()::get, state.terms().get("pull"));
    Double accuracy =
        PersonalModel.keep(trainer.train(own), state).metrics().get("heldOutAccuracy");
    return accuracy == null ? shared : shared.with("personalAccuracy", accuracy);
  }
}
