// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.clipping;

import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import java.util.Set;

/**
 * min(1, S/‖Δ‖).
 *
 * @param limit S
 */
@Choice(
    name = "norm",
    purpose =
        "Scales an update down to a norm of at most `limit`. Use a few times the norm of"
            + " honest updates.",
    source = "McMahan et al., arXiv 1710.06963, section 2.2")
public record ByNorm(@Parameter(fallback = 10, above = true) double limit) implements Clipping {

  @Override
  public double limit(long weight, double usualPull) {
    return limit;
  }

  @Override
  public Set<Capability> supports() {
    return Set.of(Capability.FIXED_NORM_LIMIT);
  }
}
