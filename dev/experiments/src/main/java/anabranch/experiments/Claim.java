// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import java.util.List;

/**
 * Something that an experiment is to show on five seeds.
 *
 * @param text what is claimed
 * @param method of which
 * @param than compared to which
 * @param kind how it is judged
 * @param points of the claim
 */
public record Claim(String text, String method, String than, Kind kind, double points) {

  /** How the differences of pairs are judged. */
  public enum Kind {
    /** The lower bound of the difference is above minus so many points. */
    AT_MOST_WORSE,
    /** The upper bound of the difference is below minus so many points. */
    AT_LEAST_WORSE,
    /** Better in every pair, and by so many points in the mean. */
    ALWAYS_BETTER,
    /** The difference is told and nothing demanded. */
    STATED
  }

  /** Writes a table of claims with their verdicts. */
  public static void write(Page page, List<Claim> claims, Runs<?> runs, String scenario) {
    page.line("## Hypotheses\n");
    page.header("Hypothesis", "Difference in points (one-sided 95% bounds)");
    for (Claim claim : claims) {
      page.line(
          "| %s | %s |",
          claim.text, claim.verdict(runs.differences(claim.method, claim.than, scenario)));
    }
  }

  /** Whether the pairs show it, in words. */
  public String verdict(List<Double> differences) {
    int seeds = Cell.CLAIM_SEEDS.size();
    if (differences.size() < seeds) {
      return "open: %d of %d seeds".formatted(differences.size(), seeds);
    }
    Comparison comparison = new Comparison(differences);
    boolean shown =
        switch (kind) {
          case AT_MOST_WORSE -> comparison.lowerBound() > -points;
          case AT_LEAST_WORSE -> comparison.upperBound() < -points;
          case ALWAYS_BETTER -> comparison.least() > 0 && comparison.mean() >= points;
          case STATED -> true;
        };
    return (kind == Kind.STATED ? "" : shown ? "**shown**: " : "**not shown**: ")
        + Page.format(
            "%+.2f (%+.2f to %+.2f)",
            comparison.mean(), comparison.lowerBound(), comparison.upperBound());
  }
}
