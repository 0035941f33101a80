// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.optimizer;

import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import java.util.Set;

/**
 * θ + η·Δ.
 *
 * @param learningRate η; 1 is plain averaging
 */
@Choice(
    name = "sgd",
    purpose = "Adds the mean delta times the learning rate; 1 gives FedAvg.",
    source = "McMahan et al., arXiv 1602.05629")
public record Sgd(@Parameter(fallback = 1, from = 0, above = true) double learningRate)
    implements ServerOptimizer {

  @Override
  public void step(double[] change, int count, float[][] own, int from, long step) {
    for (int i = 0; i < count; i++) {
      change[i] = learningRate * change[i];
    }
  }

  /** As a mixture, so that with η = 1 the next weights are the mean, to the last bit. */
  @Override
  public void stepTowards(
      double[] weights, int count, float[] model, float[][] own, int from, long step) {
    double kept = 1 - learningRate;
    for (int i = 0; i < count; i++) {
      weights[i] = kept * model[from + i] + learningRate * weights[i];
    }
  }

  @Override
  public Set<Capability> supports() {
    return learningRate == 1 ? Set.of(Capability.ADDITIVE_STEP) : Set.of();
  }
}
