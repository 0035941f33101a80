// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import anabranch.client.state.KeptVector;
import anabranch.client.state.KeptVector.WhenLost;
import anabranch.client.state.MethodState;
import anabranch.client.train.TrainingTask;

/** The weights that a client's last folded update began with. */
final class LastVersion {
  private static final KeptVector WEIGHTS = new KeptVector("last-version", WhenLost.FORGET);

  private LastVersion() {}

  /** How far a block has moved since, 0 if that is not known; to be asked once a round. */
  static float[] movement(TrainingTask task, int block, MethodState state) {
    float[] now = task.weights().get(block);
    float[] last = state.vector(WEIGHTS, block, size -> now.clone());
    float[] moved = new float[now.length];
    task.parameters(block).forEach(i -> moved[i] = now[i] - last[i]);
    System.arraycopy(now, 0, last, 0, now.length);
    return moved;
  }
}
