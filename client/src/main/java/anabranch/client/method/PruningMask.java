// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import anabranch.client.train.Subspace;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.codec.RowSpace;
import anabranch.protocol.model.Block;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Tensor;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * The weights that are left of a model.
 *
 * @param alive 1 or 0 for each element, by block index
 */
record PruningMask(Map<Integer, float[]> alive) implements Subspace {

  /**
   * The greatest weights of each matrix, so many as this share of it; biases and scales stay. Of
   * equals the first, and never a 0.
   */
  static float[] greatest(Block block, float[] weights, double share) {
    float[] mask = all(weights.length);
    for (Tensor tensor : block.tensors()) {
      if (tensor.role() == Role.PARAMETER && tensor.shape().size() > 1) {
        Arrays.fill(mask, tensor.offset(), tensor.offset() + tensor.size(), 0);
        IntStream.range(tensor.offset(), tensor.offset() + tensor.size())
            .filter(i -> weights[i] != 0)
            .mapToLong(i -> (long) -Float.floatToIntBits(Math.abs(weights[i])) << Integer.SIZE | i)
            .sorted()
            .limit(Math.max(1, Math.round(share * tensor.size())))
            .forEach(ranked -> mask[(int) ranked] = 1);
      }
    }
    return mask;
  }

  static float[] all(int size) {
    float[] ones = new float[size];
    Arrays.fill(ones, 1);
    return ones;
  }

  static float[] pruned(float[] weights, float[] mask) {
    float[] left = new float[weights.length];
    for (int i = 0; i < left.length; i++) {
      left[i] = mask[i] == 0 ? 0 : weights[i];
    }
    return left;
  }

  /** The task to train what is left of these weights. */
  TrainingTask restrict(TrainingTask task, Map<Integer, float[]> weights) {
    return task.withWeights(task.ofBlocks(block -> pruned(weights.get(block), alive.get(block))))
        .withSubspace(this);
  }

  @Override
  public Optional<float[]> mask(int block) {
    return Optional.of(alive.get(block));
  }

  @Override
  public List<RowSpace> rowSpaces(int block) {
    return List.of();
  }
}
