// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.clipping;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * min(1, k·q/ω‖Δ‖), where q is the upper quartile of all ω‖Δ‖ in the round.
 *
 * @param factor k
 */
@Choice(
    name = "relative",
    purpose =
        "Clips sample count × update norm to `factor` times the round's 75th percentile. This also"
            + " clips an honest site that is much larger than the others.")
public record Relative(@Parameter(fallback = 30, from = 1) double factor) implements Clipping {

  @Override
  public double limit(long weight, double usualPull) {
    return factor * usualPull / weight;
  }
}
