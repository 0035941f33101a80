// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import anabranch.client.state.KeptVector;
import anabranch.client.state.KeptVector.WhenLost;
import anabranch.client.state.MethodState;
import anabranch.protocol.model.Segment;
import java.util.Set;

/** m ← βm + (1 − β)x is encoded in place of x (Bernstein et al., arXiv 1810.05291). */
public final class Signum implements ClientMethod {

  private static final KeptVector MOMENTUM =
      new KeptVector("momentum", WhenLost.KEEP_PREVIOUS, true);

  @Override
  public Set<String> names() {
    return Set.of("sign-sgd");
  }

  @Override
  public void beforeEncoding(Segment segment, float[] values, MethodState state) {
    double beta = state.terms().get("momentum");
    if (beta > 0) {
      float[] momentum = state.vector(MOMENTUM, segment.block(), float[]::new);
      for (int i = 0; i < segment.length(); i++) {
        values[i] = (float) (beta * momentum[segment.offset() + i] + (1 - beta) * values[i]);
      }
      System.arraycopy(values, 0, momentum, segment.offset(), segment.length());
    }
  }
}
