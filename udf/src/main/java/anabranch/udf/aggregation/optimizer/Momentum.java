// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.optimizer;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * m ← μ·m + Δ, θ ← θ + η·m.
 *
 * @param learningRate η
 * @param momentum μ
 */
@Choice(
    name = "momentum",
    purpose = "FedAvgM: SGD with server momentum.",
    source = "Hsu et al., arXiv 1909.06335")
public record Momentum(
    @Parameter(fallback = 1, above = true) double learningRate,
    @Parameter(fallback = 0.9, to = 1, below = true) double momentum)
    implements ServerOptimizer {

  @Override
  public int arrays() {
    return 1;
  }

  @Override
  public void step(double[] change, int count, float[][] own, int from, long step) {
    float[] velocity = own[0];
    for (int i = 0; i < count; i++) {
      double next = momentum * velocity[from + i] + change[i];
      velocity[from + i] = (float) next;
      change[i] = learningRate * next;
    }
  }
}
