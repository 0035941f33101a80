// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.optimizer;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * m ← β₁·m + (1 − β₁)·Δ, v ← v − (1 − β₂)·Δ²·sign(v − Δ²), θ ← θ + η·m/(√v + τ).
 *
 * @param learningRate η
 * @param beta1 β₁
 * @param beta2 β₂
 * @param tau τ, how far the step adapts: smaller adapts more
 */
@Choice(
    name = "yogi",
    purpose = "FedYogi: like `adam`, but step sizes recover more slowly after large deltas.",
    source = "Reddi et al., arXiv 2003.00295, algorithm 2")
public record Yogi(
    @Parameter(fallback = 0.01, above = true) double learningRate,
    @Parameter(fallback = 0.9, to = 1, below = true) double beta1,
    @Parameter(fallback = 0.99, to = 1, below = true) double beta2,
    @Parameter(fallback = 1e-3, above = true) double tau)
    implements ServerOptimizer {

  @Override
  public int arrays() {
    return 2;
  }

  @Override
  public void step(double[] change, int count, float[][] own, int from, long step) {
    float[] mean = own[0];
    float[] squares = own[1];
    for (int i = 0; i < count; i++) {
      double square = change[i] * change[i];
      double nextMean = beta1 * mean[from + i] + (1 - beta1) * change[i];
      double before = squares[from + i];
      double nextSquares = before - (1 - beta2) * square * Math.signum(before - square);
      mean[from + i] = (float) nextMean;
      squares[from + i] = (float) nextSquares;
      change[i] = learningRate * nextMean / (Math.sqrt(nextSquares) + tau);
    }
  }
}
