// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.clipping;

import anabranch.udf.choice.Choice;

/** Updates count as they are. */
@Choice(name = "none", purpose = "No clipping.")
public record Unclipped() implements Clipping {

  @Override
  public boolean isOn() {
    return false;
  }

  @Override
  public double limit(long weight, double usualPull) {
    return Double.POSITIVE_INFINITY;
  }
}
