// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.optimizer;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * m ← β₁·m + (1 − β₁)·Δ, v ← β₂·v + (1 − β₂)·Δ², θ ← θ + η·√(1 − β₂ᵗ⁺¹)/(1 − β₁ᵗ⁺¹)·m/(√v + τ) in
 * step t. The bias is corrected as Flower does it, one step ahead.
 *
 * @param learningRate η
 * @param beta1 β₁
 * @param beta2 β₂
 * @param tau τ, how far the step adapts: smaller adapts more
 */
@Choice(
    name = "adam",
    purpose =
        "FedAdam: momentum and adaptive per-element step sizes. Suits sparse deltas, such"
            + " as those of embeddings.",
    source = "Reddi et al., arXiv 2003.00295, algorithm 2")
public record Adam(
    @Parameter(fallback = 0.1, above = true) double learningRate,
    @Parameter(fallback = 0.9, to = 1, below = true) double beta1,
    @Parameter(fallback = 0.99, to = 1, below = true) double beta2,
    @Parameter(fallback = 1e-9, above = true) double tau)
    implements ServerOptimizer {

  @Override
  public int arrays() {
    return 2;
  }

  @Override
  public void step(double[] change, int count, float[][] own, int from, long step) {
    float[] mean = own[0];
    float[] squares = own[1];
    double rate =
        learningRate
            * Math.sqrt(1 - StrictMath.pow(beta2, step + 1))
            / (1 - StrictMath.pow(beta1, step + 1));
    for (int i = 0; i < count; i++) {
      double delta = change[i];
      double nextMean = beta1 * mean[from + i] + (1 - beta1) * delta;
      double nextSquares = beta2 * squares[from + i] + (1 - beta2) * delta * delta;
      mean[from + i] = (float) nextMean;
      squares[from + i] = (float) nextSquares;
      change[i] = rate * nextMean / (Math.sqrt(nextSquares) + tau);
    }
  }
}
