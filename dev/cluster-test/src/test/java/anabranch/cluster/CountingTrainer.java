// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import java.util.HashMap;
import java.util.Map;

/**
 * Adds one to every element of the model that is its own: client i of n owns the elements i, i + n,
 * i + 2n and so on of every block. So the model counts how often each client's update became part
 * of it.
 *
 * @param client number from 0
 * @param clients of the federation
 */
record CountingTrainer(int client, int clients) implements LocalTrainer {

  /** The weight of a client's updates, different for each. */
  static long samples(int client) {
    return client + 1L;
  }

  @Override
  public long samples() {
    return samples(client);
  }

  @Override
  public TrainingResult train(TrainingTask task) {
    Map<Integer, float[]> trained = new HashMap<>();
    for (int block : task.trainBlocks()) {
      float[] vector = task.weights().get(block).clone();
      for (int i = client; i < vector.length; i += clients) {
        vector[i]++;
      }
      trained.put(block, vector);
    }
    return new TrainingResult(trained, samples(), Map.of("loss", 1.0));
  }
}
