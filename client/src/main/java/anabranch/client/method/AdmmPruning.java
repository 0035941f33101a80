// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import anabranch.client.state.KeptVector;
import anabranch.client.state.KeptVector.WhenLost;
import anabranch.client.state.MethodState;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.model.Block;
import anabranch.protocol.model.Segment;
import java.util.Set;
import java.util.function.BiFunction;

/**
 * Z ← the greatest of W + U, U ← U + W − Z, and training draws W to Z − U (Zhang et al., arXiv
 * 1804.03294). After some rounds the greatest weights of the model are trained alone.
 */
public final class AdmmPruning implements ClientMethod {

  /** What the grid of the job's sums leaves of a pruned weight; to send it would not remove it. */
  private static final float DUST = 0x1p-26f;

  private static final KeptVector DUAL = new KeptVector("admm-dual", WhenLost.KEEP_PREVIOUS, true);

  @Override
  public Set<String> names() {
    return Set.of("admm");
  }

  /** 1 for each weight of a published block that is trained at this version, else 0. */
  public static float[] kept(Block block, float[] weights, MethodTerms terms, long modelVersion) {
    return modelVersion >= terms.get("rounds")
        ? PruningMask.greatest(block, weights, terms.get("keep"))
        : PruningMask.all(weights.length);
  }

  @Override
  public TrainingResult train(TrainingTask task, LocalTrainer trainer, MethodState state)
      throws InterruptedException {
    MethodTerms terms = state.terms();
    BiFunction<Integer, float[], float[]> greatest =
        (block, weights) ->
            PruningMask.greatest(task.manifest().blocks().get(block), weights, terms.get("keep"));
    if (state.modelVersion() >= terms.get("rounds")) {
      return trainer.train(
          new PruningMask(task.ofBlocks(block -> greatest.apply(block, task.weights().get(block))))
              .restrict(task, task.weights()));
    }
    return trainer.train(
        task.drawnTo(
            block -> {
              float[] dual = state.vector(DUAL, block, float[]::new);
              float[] weights = task.weights().get(block);
              task.parameters(block).forEach(i -> dual[i] += weights[i]);
              float[] anchor = PruningMask.pruned(dual, greatest.apply(block, dual));
              for (int i = 0; i < dual.length; i++) {
                dual[i] -= anchor[i];
                anchor[i] -= dual[i];
              }
              return anchor;
            },
            terms.get("penalty")));
  }

  @Override
  public void beforeEncoding(Segment segment, float[] values, MethodState state) {
    for (int i = 0; i < segment.length(); i++) {
      values[i] = Math.abs(values[i]) < DUST ? 0 : values[i];
    }
  }
}
