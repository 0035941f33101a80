// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import anabranch.client.state.KeptVector;
import anabranch.client.state.KeptVector.WhenLost;
import anabranch.client.state.MethodState;

/** A client's own count of the rounds of an epoch, by which the job finds a gap. */
final class EpochStep {
  private static final KeptVector FOLDED = new KeptVector("epoch-step", WhenLost.FORGET);

  private EpochStep() {}

  /**
   * Counts this round; returns its number, 0 if the plan begins an epoch or the client has lost
   * what it kept.
   */
  static int next(MethodState state) {
    float[] folded = state.numbers(FOLDED, 1);
    int step = state.terms().step() == 0 ? 0 : (int) folded[0];
    folded[0] = step + 1;
    return step;
  }
}
