// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import java.util.HashMap;
import java.util.Map;
import java.util.SplittableRandom;

/**
 * Moves every weight a little, rather up than down. Who trains twice gets something else each time.
 */
record NoisyTrainer(long samples, SplittableRandom random) implements LocalTrainer {

  @Override
  public TrainingResult train(TrainingTask task) {
    Map<Integer, float[]> blocks = new HashMap<>();
    for (int block : task.trainBlocks()) {
      float[] vector = task.weights().get(block).clone();
      for (int i = 0; i < vector.length; i++) {
        vector[i] += (float) (random.nextDouble() - 0.4) * 0.01f;
      }
      blocks.put(block, vector);
    }
    return new TrainingResult(blocks, samples, Map.of());
  }
}
