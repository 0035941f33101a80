// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.selection;

import anabranch.udf.choice.Choice;

/** Every update counts as it comes. */
@Choice(name = "all", purpose = "Aggregates every update as it arrives.")
public record Everybody() implements Selection {

  @Override
  public boolean isOn() {
    return false;
  }

  @Override
  public long[] choose(double[][] products, long[] weights) {
    return weights;
  }
}
