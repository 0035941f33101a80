// SPDX-License-Identifier: Apache-2.0
package anabranch.client.train;

import anabranch.client.data.Dataset;
import anabranch.protocol.model.ModelManifest;
import java.util.Collection;
import java.util.Map;

/**
 * Evaluates a model on a dataset.
 *
 * @deprecated Use {@link anabranch.training.evaluation.Evaluator}.
 */
@Deprecated
public interface Evaluator {

  Evaluation evaluate(
      ModelManifest manifest,
      Collection<Integer> blocks,
      Map<Integer, float[]> weights,
      Dataset data);

  default Evaluation evaluate(ModelManifest manifest, Map<Integer, float[]> weights, Dataset data) {
    return evaluate(manifest, manifest.deployedBlocks(), weights, data);
  }
}
