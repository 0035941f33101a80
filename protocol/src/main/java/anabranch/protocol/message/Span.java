// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.model.SpanCost;
import java.util.List;

/**
 * The blocks that clients train which have too little memory for all of an {@link Assignment}.
 *
 * @param trainBlocks indices of the blocks to train and send, rising; the others are held
 * @param requiredMemoryBytes that a client must give to take it
 */
public record Span(List<Integer> trainBlocks, long requiredMemoryBytes) {

  public Span {
    trainBlocks = List.copyOf(trainBlocks);
  }

  /**
   * A span with the least memory in which it can be trained: one sample at once, where batches may
   * be divided.
   *
   * @param restricted whether training is restricted to what can be sent, which takes two arrays
   */
  public static Span of(SpanCost cost, TrainingSettings training, boolean restricted) {
    int arrays =
        1
            + (training.momentum() > 0 ? 1 : 0)
            + (training.proximal() > 0 ? 1 : 0)
            + (restricted ? 2 : 0);
    int samples = cost.divisible() ? 1 : training.batchSize();
    return new Span(
        cost.trainBlocks(),
        cost.fixedBytes() + arrays * cost.gradientBytes() + samples * cost.sampleBytes());
  }
}
