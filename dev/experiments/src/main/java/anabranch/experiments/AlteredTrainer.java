// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;

/**
 * A client that trains as others do; what it learned is measured or altered before it is sent.
 *
 * @param trainer trains
 * @param alteration is given what the training changed
 */
public record AlteredTrainer(LocalTrainer trainer, Consumer<Change> alteration)
    implements LocalTrainer {

  /** What training changed in the weights; new weights are the old ones and this. */
  public static final class Change {

    private final Map<Integer, float[]> before;
    private final Map<Integer, float[]> after;

    private Change(Map<Integer, float[]> before, Map<Integer, float[]> after) {
      this.before = before;
      this.after = after;
    }

    /** L2 norm over all values. */
    public double norm() {
      double squares = 0;
      for (Map.Entry<Integer, float[]> block : after.entrySet()) {
        float[] from = before.get(block.getKey());
        for (int i = 0; i < from.length; i++) {
          squares += Math.pow(block.getValue()[i] - from[i], 2);
        }
      }
      return Math.sqrt(squares);
    }

    /** Multiplies every value. */
    public void scale(float factor) {
      after.replaceAll((block, to) -> scaled(before.get(block), to, factor));
    }

    private static float[] scaled(float[] from, float[] to, float factor) {
      float[] scaled = new float[from.length];
      for (int i = 0; i < scaled.length; i++) {
        scaled[i] = from[i] + factor * (to[i] - from[i]);
      }
      return scaled;
    }
  }

  @Override
  public long samples() {
    return trainer.samples();
  }

  @Override
  public TrainingResult train(TrainingTask task) throws InterruptedException {
    TrainingResult trained = trainer.train(task);
    Map<Integer, float[]> blocks = new HashMap<>(trained.blocks());
    alteration.accept(new Change(task.weights(), blocks));
    return new TrainingResult(blocks, trained.samples(), trained.metrics());
  }
}
