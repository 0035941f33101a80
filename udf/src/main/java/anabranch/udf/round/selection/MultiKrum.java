// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.selection;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import java.util.Comparator;
import java.util.stream.IntStream;

/**
 * The updates that Krum likes best.
 *
 * @param hostile f, clients of a round that may be hostile
 * @param keep updates that count
 */
@Choice(
    name = "multi-krum",
    purpose =
        "Keeps the best `keep` updates by Krum's score, weighted by sample count. Cap the"
            + " weights with `round.max-samples`.",
    source = "Blanchard et al., NeurIPS 2017")
public record MultiKrum(
    @Parameter(fallback = 1, from = 0, to = 200) int hostile,
    @Parameter(fallback = 5, from = 1, to = 400) int keep)
    implements Selection {

  @Override
  public int fewestUpdates() {
    return Math.max(keep, 2 * hostile + 3);
  }

  @Override
  public long[] choose(double[][] products, long[] weights) {
    double[] scores = Krum.scores(products, hostile);
    long[] chosen = new long[weights.length];
    IntStream.range(0, scores.length)
        .boxed()
        .sorted(Comparator.comparingDouble(i -> scores[i]))
        .limit(keep)
        .forEach(i -> chosen[i] = weights[i]);
    return chosen;
  }
}
