// SPDX-License-Identifier: Apache-2.0
package anabranch.training.fleet;

import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import java.util.concurrent.TimeUnit;

/**
 * Trains as another does on a device that takes so long.
 *
 * @param seconds that each training takes, or longer if this machine needs more
 */
public record SlowTrainer(LocalTrainer trainer, double seconds) implements LocalTrainer {

  private static final double NANOS = 1e9;

  @Override
  public long samples() {
    return trainer.samples();
  }

  @Override
  public TrainingResult train(TrainingTask task) throws InterruptedException {
    long end = System.nanoTime() + Math.round(NANOS * seconds);
    TrainingResult result = trainer.train(task);
    TimeUnit.NANOSECONDS.sleep(end - System.nanoTime());
    return result;
  }

  @Override
  public TrainingResult evaluate(TrainingTask task) throws InterruptedException {
    return trainer.evaluate(task);
  }
}
