// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.staleness;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * s(τ) = (1 + τ)^−a.
 *
 * @param exponent a
 */
@Choice(
    name = "polynomial",
    purpose = "Multiplies by (1 + τ)^−exponent.",
    source = "Xie et al., arXiv 1903.03934, section 5.2; Nguyen et al., arXiv 2106.06639")
public record Polynomial(@Parameter(fallback = 0.5, to = 10) double exponent)
    implements StalenessDiscount {

  @Override
  public double of(long staleness) {
    return StrictMath.pow(1.0 + staleness, -exponent);
  }
}
