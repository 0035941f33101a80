// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import anabranch.client.state.KeptVector;
import anabranch.client.state.KeptVector.WhenLost;
import anabranch.client.state.MethodState;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.codec.Affine;
import anabranch.protocol.message.MethodTerms;
import java.util.Map;
import java.util.Set;

/**
 * Innovations in the middles of equal cells from −r to r, with r = r₀·ρᵗ (Magnússon et al., arXiv
 * 1902.11163). r₀ is twice the first update's greatest value. What lies outside is cut and follows
 * later, on a grid twice as wide.
 */
public final class ShrinkingGrid extends SummedInnovations {

  private static final KeptVector RADIUS = new KeptVector("grid-radius", WhenLost.FORGET);

  @Override
  public Set<String> names() {
    return Set.of("magnusson");
  }

  @Override
  Affine decide(
      float[] innovation,
      int step,
      TrainingTask task,
      MethodState state,
      Map<String, Double> metrics) {
    MethodTerms terms = state.terms();

    float[] next = state.numbers(RADIUS, 1);
    float greatest = greatestMagnitude(innovation);
    float radius = step == 0 || next[0] == 0 ? 2 * greatest : next[0];
    next[0] = (float) (radius * (greatest > radius ? 2 : terms.get("rate")));
    metrics.put(MethodTerms.ALARM + "saturated", greatest > radius ? 1.0 : 0.0);
    int bits = (int) terms.get("bits");
    float cell = Math.scalb(2 * radius, -bits);
    return new Affine(bits, cell / 2 - radius, cell);
  }
}
