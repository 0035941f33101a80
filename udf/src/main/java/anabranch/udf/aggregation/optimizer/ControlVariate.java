// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.optimizer;

import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import java.util.Set;

/**
 * θ ← θ + c + Δ, c ← φ·(c + p·Δ), where Δ is by how much clients have changed their control
 * variates.
 *
 * @param share of all clients that is in a round
 * @param memory what a round leaves of all control variates
 */
@Choice(
    name = "control-variate",
    purpose = "The server side of SCAFFOLD; set by `training.method: scaffold`.",
    source = "Huang et al., arXiv 2308.08165")
public record ControlVariate(
    @Parameter(fallback = 1, above = true, to = 1) double share,
    @Parameter(fallback = 0.99, to = 1) double memory)
    implements ServerOptimizer {
  @Override
  public int arrays() {
    return 1;
  }

  @Override
  public void step(double[] change, int count, float[][] own, int from, long step) {
    for (int i = 0; i < count; i++) {
      double variate = own[0][from + i];
      own[0][from + i] = (float) (memory * (variate + share * change[i]));
      change[i] += variate;
    }
  }

  @Override
  public Set<Capability> rulesOut() {
    return Set.of(Capability.SCALABLE_UPDATES);
  }
}
