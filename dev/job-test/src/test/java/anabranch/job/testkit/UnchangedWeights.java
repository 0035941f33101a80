// SPDX-License-Identifier: Apache-2.0
package anabranch.job.testkit;

import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import java.util.Map;

/** Sends what it has received, for tests that are about who takes part. */
public record UnchangedWeights(long samples) implements LocalTrainer {

  @Override
  public TrainingResult train(TrainingTask task) {
    return new TrainingResult(task.weights(), samples, Map.of());
  }
}
