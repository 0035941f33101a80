// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.optimizer;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * m ← μ·m + Δ, θ ← θ + η·(Δ + μ·m). It is no parameter of {@link Momentum}, because older auditors
 * and stored runs have that optimizer's text.
 *
 * @param learningRate η
 * @param momentum μ
 */
@Choice(
    name = "nesterov",
    purpose = "Nesterov momentum, the outer step of DiLoCo.",
    source = "Douillard et al., arXiv 2311.08105")
public record Nesterov(
    @Parameter(fallback = 0.7, above = true) double learningRate,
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
      change[i] = learningRate * (change[i] + momentum * next);
    }
  }
}
