// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.model;

import java.io.Serializable;
import java.util.List;
import java.util.stream.LongStream;

/**
 * The memory that it takes to train some blocks of the deployed model while the others only
 * compute. Whoever makes the manifest knows the network; with these figures the job need not.
 *
 * @param trainBlocks indices of the blocks that change, rising, at least one
 * @param fixedBytes whatever the batch and the optimizer: all weights, and what libraries take
 * @param gradientBytes of the trained values; each array of the optimizer takes as much
 * @param sampleBytes for each sample that goes through the network at once
 * @param divisible whether a batch may go through the network in micro-batches
 */
public record SpanCost(
    List<Integer> trainBlocks,
    long fixedBytes,
    long gradientBytes,
    long sampleBytes,
    boolean divisible)
    implements Serializable {

  /** A tebibyte: times the largest batch it is still a {@code long}. */
  private static final long MOST_BYTES = 1L << 40;

  public SpanCost {
    trainBlocks = new Stage(trainBlocks, List.of()).trainBlocks();
    if (LongStream.of(fixedBytes, gradientBytes, sampleBytes)
        .anyMatch(bytes -> bytes < 0 || bytes > MOST_BYTES)) {
      throw new IllegalArgumentException(
          "each size of the span %s must be from 0 to 2^40 bytes".formatted(trainBlocks));
    }
  }
}
