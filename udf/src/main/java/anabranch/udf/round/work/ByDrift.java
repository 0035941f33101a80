// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.work;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * A fifth less while clients drift apart, and a quarter more when they do not.
 *
 * @param similarity mean cosine below which they do
 */
@Choice(
    name = "by-drift",
    purpose =
        "Trains a fifth less while the mean cosine similarity of updates is below"
            + " `similarity`, and otherwise a quarter more, up to the configured amount."
            + " Requires `report.similarity`.")
public record ByDrift(@Parameter(fallback = 0.2, from = -1, to = 1) double similarity)
    implements LocalWork {

  private static final double LESS = 0.8;
  private static final double MORE = 1.25;

  /** Rounds with less would do little but talk. */
  private static final double LEAST = 0.01;

  @Override
  public boolean isAdaptive() {
    return true;
  }

  @Override
  public double next(double share, double measured) {
    return measured < similarity ? Math.max(LEAST, LESS * share) : Math.min(1, MORE * share);
  }
}
