// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.extension;

import anabranch.protocol.model.ModelManifest;
import java.util.List;

/** What operator commands need to know about a built-in model. */
public interface BuiltInModel {

  /**
   * Returns the model's blocks and tensors.
   *
   * @param ring the number of versions retained on the model topic
   */
  ModelManifest manifest(int ring);

  /** Returns the manifest to publish, which also lists the cost of training each span of blocks. */
  ModelManifest manifestWithCosts(int ring);

  /** Returns the weights of version 0, one array per block. */
  List<float[]> initialWeights(long seed);
}
