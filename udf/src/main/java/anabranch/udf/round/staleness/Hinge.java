// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.staleness;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * s(τ) = 1 up to τ = b, then 1 / (a·(τ − b) + 1).
 *
 * @param slope a
 * @param free b
 */
@Choice(
    name = "hinge",
    purpose = "No discount up to τ = `free`, then 1 / (slope · (τ − free) + 1).",
    source = "Xie et al., arXiv 1903.03934, section 5.2")
public record Hinge(@Parameter(fallback = 10) double slope, @Parameter(fallback = 4) int free)
    implements StalenessDiscount {

  @Override
  public double of(long staleness) {
    return staleness <= free ? 1 : 1 / (slope * (staleness - free) + 1);
  }
}
