// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import anabranch.client.state.KeptVector;
import anabranch.client.state.KeptVector.WhenLost;
import anabranch.client.state.MethodState;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.codec.Affine;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.model.Segment;
import java.nio.FloatBuffer;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * Methods that send x − q, where q is the sum of all that the job has read of this client in the
 * epoch.
 */
abstract class SummedInnovations implements ClientMethod {
  private static final KeptVector SUM = new KeptVector("innovation-sum", WhenLost.FORGET);

  /** Bits, least value and step of this update; no bits for floats. */
  private static final KeptVector GRID = new KeptVector("innovation-grid", WhenLost.FORGET);

  /**
   * Settles how an innovation is sent.
   *
   * @param innovation of all parameters, block after block
   * @param step in the epoch
   * @param metrics to which it may add
   * @return its grid, null for floats
   */
  abstract Affine decide(
      float[] innovation,
      int step,
      TrainingTask task,
      MethodState state,
      Map<String, Double> metrics);

  @Override
  public TrainingResult train(TrainingTask task, LocalTrainer trainer, MethodState state)
      throws InterruptedException {
    int step = EpochStep.next(state);
    TrainingResult trained = trainer.train(task);
    FloatBuffer innovation =
        FloatBuffer.allocate(
            task.trainBlocks().stream()
                .mapToInt(block -> (int) task.parameters(block).count())
                .sum());
    for (int block : task.trainBlocks()) {
      float[] sum = state.vector(SUM, block, float[]::new);
      float[] before = task.weights().get(block);
      float[] after = trained.blocks().get(block);
      if (step == 0) {
        Arrays.fill(sum, 0);
      }
      task.parameters(block).forEach(i -> innovation.put(after[i] - before[i] - sum[i]));
    }
    Map<String, Double> metrics = new HashMap<>(trained.metrics());
    Affine grid = decide(innovation.array(), step, task, state, metrics);
    FloatBuffer.wrap(state.numbers(GRID, 3))
        .put(grid == null ? new float[3] : new float[] {grid.bits(), grid.lo(), grid.step()});
    return new TrainingResult(trained.blocks(), trained.samples(), metrics)
        .with(MethodTerms.STEP, step);
  }

  static float greatestMagnitude(float[] values) {
    return (float)
        IntStream.range(0, values.length).mapToDouble(i -> Math.abs(values[i])).max().orElse(0);
  }

  @Override
  public Optional<Affine> grid(int block, MethodState state) {
    float[] grid = state.numbers(GRID, 3);
    return grid[0] == 0
        ? Optional.empty()
        : Optional.of(new Affine((int) grid[0], grid[1], grid[2]));
  }

  @Override
  public void beforeEncoding(Segment segment, float[] values, MethodState state) {
    float[] sum = state.vector(SUM, segment.block(), float[]::new);
    for (int i = 0; i < segment.length(); i++) {
      values[i] -= sum[segment.offset() + i];
    }
  }

  @Override
  public void afterEncoding(Segment segment, float[] values, double[] decoded, MethodState state) {
    float[] sum = state.vector(SUM, segment.block(), float[]::new);
    for (int i = 0; i < segment.length(); i++) {
      sum[segment.offset() + i] += (float) decoded[i];
    }
  }
}
