// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import anabranch.client.state.StateException;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.message.BlockGrid;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import java.util.HashMap;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Replaces a failed training by a zero update if the job or the clients add noise. A skipped or
 * rejected update would reveal that the site's data made training fail.
 */
final class ZeroFallback {
  private static final Logger LOG = LoggerFactory.getLogger(ZeroFallback.class);
  private static final double LARGEST_F16 = 65504;

  @FunctionalInterface
  interface Training {
    TrainingResult of(TrainingTask task) throws InterruptedException;
  }

  private ZeroFallback() {}

  static TrainingResult train(Plan plan, TrainingTask task, Training training)
      throws InterruptedException {
    Noise noise = plan.training().noise();
    if (noise == null || !noise.protectsClients()) {
      return training.of(task);
    }
    try {
      TrainingResult result = training.of(task);
      for (int block : task.trainBlocks()) {
        requireInRange(task.weights().get(block), result.blocks().get(block), limit(plan, block));
      }
      return result;
    } catch (StateException e) {
      throw e;
    } catch (RuntimeException e) {
      LOG.warn("round {}: training failed, so a zero update is sent with noise", plan.round(), e);
      Map<Integer, float[]> unchanged = new HashMap<>();
      task.trainBlocks().forEach(block -> unchanged.put(block, task.weights().get(block)));
      return new TrainingResult(unchanged, 1, Map.of());
    }
  }

  /** The job checks the range of an update that it clips itself. */
  private static double limit(Plan plan, int block) {
    double limit = LARGEST_F16;
    if (plan.training().noise().by() == Noise.By.JOB && !plan.protectionOrPlain().kind().hides()) {
      for (BlockGrid grid : plan.grids()) {
        if (grid.block() == block) {
          limit = Math.min(limit, Math.scalb(1.0, grid.maxExponent()));
        }
      }
    }
    return limit;
  }

  private static void requireInRange(float[] before, float[] after, double limit) {
    for (int i = 0; i < before.length; i++) {
      if (!(Math.abs(after[i] - before[i]) <= limit)) {
        throw new UnsendableUpdateException(
            "a change is NaN or beyond ±%s: check the data, or lower training.learning-rate"
                .formatted(limit));
      }
    }
  }
}
