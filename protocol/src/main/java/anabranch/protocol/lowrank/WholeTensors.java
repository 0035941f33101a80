// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.lowrank;

import anabranch.protocol.model.Block;
import anabranch.protocol.model.FrozenBlocks;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Tensor;
import java.util.BitSet;

/** The matrices that layout 2 sends whole, because a projection would lose too much of them. */
final class WholeTensors {
  /** A matrix with more rows that no layer reads is taken for an embedding. */
  private static final int MAX_CLASSES = 4096;

  /** Projections that share a matrix, such as the gates of an LSTM. */
  private static final int MAX_FUSED = 4;

  private WholeTensors() {}

  static boolean include(Tensor matrix, ModelManifest manifest, int rank) {
    return isNarrow(matrix, rank) || isOutputLayer(matrix, manifest);
  }

  /** Whether the whole matrix would get fewer directions than the preset's rank. */
  private static boolean isNarrow(Tensor matrix, int rank) {
    long rows = matrix.shape().get(0);
    long columns = matrix.size() / rows;
    return rank * rows * columns <= (rank - 1) * SharedLowRank.FULL_RANK_FROM * (rows + columns);
  }

  /**
   * A classifier's update needs about one direction per class, and only shapes tell where it is.
   */
  private static boolean isOutputLayer(Tensor matrix, ModelManifest manifest) {
    BitSet frozen = FrozenBlocks.of(manifest);
    int rows = matrix.shape().get(0);
    Tensor last = null;
    boolean isRead = false;
    for (Block block : manifest.blocks()) {
      for (Tensor other : block.tensors()) {
        if (other.shape().size() < 2 || other.role() == Role.BUFFER) {
          continue;
        }
        if (other.role() == Role.PARAMETER && !frozen.get(block.index())) {
          last = other;
        }
        isRead |= !other.equals(matrix) && fits(rows, other.shape().get(1));
      }
    }
    boolean isPointwise = matrix.shape().stream().skip(2).allMatch(axis -> axis == 1);
    return matrix.equals(last) && isPointwise || rows <= MAX_CLASSES && !isRead;
  }

  /** A local tensor may have an empty axis. */
  private static boolean fits(int outputs, int inputs) {
    return inputs > 0 && outputs % inputs == 0 && outputs / inputs <= MAX_FUSED;
  }
}
