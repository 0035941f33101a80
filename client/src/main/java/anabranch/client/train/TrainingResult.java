// SPDX-License-Identifier: Apache-2.0
package anabranch.client.train;

import java.util.HashMap;
import java.util.Map;

/**
 * What came of local training.
 *
 * @param blocks trained weights by block index, exactly those of the task's trained blocks, laid
 *     out as they were given
 * @param samples number of samples trained on, at least 1: the weight of this client in the mean
 * @param metrics measurements by any names: the round's report has their means, by samples. The
 *     participant adds {@code peakMemoryBytes}, and leaves out what no update may carry: numbers
 *     that are not finite, names of more than 64 characters, and what is beyond 64 names
 */
public record TrainingResult(
    Map<Integer, float[]> blocks, long samples, Map<String, Double> metrics) {

  /** Of an evaluation without samples: it is answered all the same, so that nobody waits. */
  public static final TrainingResult UNMEASURED = new TrainingResult(Map.of(), 1, Map.of());

  public TrainingResult {
    blocks = Map.copyOf(blocks);
    metrics = Map.copyOf(metrics);
  }

  /** The same with one more metric. */
  public TrainingResult with(String metric, double value) {
    Map<String, Double> more = new HashMap<>(metrics);
    more.put(metric, value);
    return new TrainingResult(blocks, samples, more);
  }
}
