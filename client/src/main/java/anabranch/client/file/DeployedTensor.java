// SPDX-License-Identifier: Apache-2.0
package anabranch.client.file;

import anabranch.protocol.model.Block;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Tensor;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.IntFunction;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A tensor of the deployed model with its values.
 *
 * @param name one of the tensor's names
 * @param tensor as the manifest has it
 * @param type in which it is written
 * @param blockIndex of its block
 * @param block flat vector of its block; null if only the layout is needed
 */
record DeployedTensor(String name, Tensor tensor, FloatType type, int blockIndex, float[] block) {

  private static final Logger LOG = LoggerFactory.getLogger(DeployedTensor.class);
  private static final float LARGEST_F16 = 65504;

  /**
   * All of a model in the manifest's order: neither blocks that only earlier stages of block-wise
   * training need, nor tensors of role {@code AUXILIARY}, nor those of role {@code LOCAL}, which
   * never leave their client. A tensor of several names is there once for each.
   *
   * @param weights flat vectors of all deployed blocks, by block index
   * @throws IllegalArgumentException if a block is missing or has not the manifest's length
   */
  static List<DeployedTensor> of(ModelManifest manifest, Map<Integer, float[]> weights) {
    for (int index : manifest.deployedBlocks()) {
      requireFitting(manifest, manifest.blocks().get(index), weights.get(index));
    }
    return of(manifest, weights::get);
  }

  /** The same without a check of the vectors. */
  static List<DeployedTensor> of(ModelManifest manifest, IntFunction<float[]> vectors) {
    List<DeployedTensor> all = new ArrayList<>();
    for (int index : manifest.deployedBlocks()) {
      Block block = manifest.blocks().get(index);
      float[] vector = vectors.apply(index);
      for (Tensor tensor : block.tensors()) {
        if (tensor.role().travels() && tensor.role() != Role.AUXILIARY) {
          FloatType type = FloatType.named(tensor.dtype()).orElse(FloatType.F32);
          all.add(new DeployedTensor(tensor.name(), tensor, type, index, vector));
          tensor
              .aliases()
              .forEach(alias -> all.add(new DeployedTensor(alias, tensor, type, index, vector)));
        }
      }
    }
    return all;
  }

  private static void requireFitting(ModelManifest manifest, Block block, float[] vector) {
    if (vector == null || vector.length != block.size()) {
      throw new IllegalArgumentException(
          "block '%s' of %s has %d values, but got %s"
              .formatted(
                  block.name(),
                  manifest.architecture(),
                  block.size(),
                  vector == null ? "none" : vector.length));
    }
  }

  /** Bytes that its values take. */
  long size() {
    return (long) type.bytes() * tensor.size();
  }

  /** The values, in its own type or another. */
  byte[] values(FloatType as) {
    warnIfClamped(block);
    return as.encode(block, tensor.offset(), tensor.size());
  }

  /** Sites may train in float32 what was published in float16. */
  void warnIfClamped(float[] vector) {
    for (int i = 0; type == FloatType.F16 && i < tensor.size(); i++) {
      float value = vector[tensor.offset() + i];
      if (Float.isFinite(value) && Math.abs(value) > LARGEST_F16) {
        LOG.warn(
            "tensor '{}' was published as float16, so the file has ±65504 in place of values such as"
                + " {}. Publish the model in float32",
            name,
            value);
        return;
      }
    }
  }
}
