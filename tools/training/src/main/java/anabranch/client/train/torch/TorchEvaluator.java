// SPDX-License-Identifier: Apache-2.0
package anabranch.client.train.torch;

import anabranch.client.data.DataAdapters;
import anabranch.client.data.Dataset;
import anabranch.client.model.ModelDefinition;
import anabranch.client.train.Evaluation;
import anabranch.client.train.Evaluator;
import anabranch.protocol.model.ModelManifest;
import java.util.Collection;
import java.util.Map;

/**
 * Evaluates a model with DJL and PyTorch.
 *
 * @deprecated Use {@link anabranch.training.torch.TorchEvaluator}.
 */
@Deprecated
public final class TorchEvaluator implements Evaluator {

  private final anabranch.training.torch.TorchEvaluator current;

  public TorchEvaluator(DjlModel... own) {
    this(anabranch.training.torch.TorchEvaluator.of(DjlModel.current(DjlModel.definitions(own))));
  }

  private TorchEvaluator(anabranch.training.torch.TorchEvaluator current) {
    this.current = current;
  }

  public static TorchEvaluator of(ModelDefinition... own) {
    return new TorchEvaluator(anabranch.training.torch.TorchEvaluator.of(DjlModel.current(own)));
  }

  @Override
  public Evaluation evaluate(
      ModelManifest manifest,
      Collection<Integer> blocks,
      Map<Integer, float[]> weights,
      Dataset data) {
    return Evaluation.of(current.evaluate(manifest, blocks, weights, DataAdapters.current(data)));
  }

  public Evaluation evaluateExits(
      ModelManifest manifest, Map<Integer, float[]> weights, Dataset data) {
    return Evaluation.of(current.evaluateExits(manifest, weights, DataAdapters.current(data)));
  }
}
