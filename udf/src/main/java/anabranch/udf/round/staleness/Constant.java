// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.staleness;

import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Choice;
import java.util.Set;

/** s(τ) = 1. */
@Choice(name = "constant", purpose = "No discount.")
public record Constant() implements StalenessDiscount {

  @Override
  public double of(long staleness) {
    return 1;
  }

  @Override
  public Set<Capability> supports() {
    return Set.of(Capability.ADDITIVE_STEP);
  }
}
