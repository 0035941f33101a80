// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.optimizer;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * v ← v + Δ², θ ← θ + η·Δ/(√v + τ).
 *
 * @param learningRate η
 * @param tau τ, how far the step adapts: smaller adapts more
 */
@Choice(
    name = "adagrad",
    purpose = "FedAdagrad: per-element step sizes that shrink with all past deltas.",
    source = "Reddi et al., arXiv 2003.00295, algorithm 2 without momentum")
public record Adagrad(
    @Parameter(fallback = 0.1, above = true) double learningRate,
    @Parameter(fallback = 1e-9, above = true) double tau)
    implements ServerOptimizer {

  @Override
  public int arrays() {
    return 1;
  }

  @Override
  public void step(double[] change, int count, float[][] own, int from, long step) {
    float[] squares = own[0];
    for (int i = 0; i < count; i++) {
      double next = squares[from + i] + change[i] * change[i];
      squares[from + i] = (float) next;
      change[i] = learningRate * change[i] / (Math.sqrt(next) + tau);
    }
  }
}
