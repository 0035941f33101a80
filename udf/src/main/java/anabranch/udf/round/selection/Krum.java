// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.selection;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import java.util.Arrays;

/**
 * The one update with the least sum of squared distances to its n − f − 2 nearest.
 *
 * @param hostile f, clients of a round that may be hostile
 */
@Choice(
    name = "krum",
    purpose =
        "Keeps only the update closest to its neighbors. Tolerates `hostile` Byzantine" + " sites.",
    source = "Blanchard et al., NeurIPS 2017")
public record Krum(@Parameter(fallback = 1, from = 0, to = 200) int hostile) implements Selection {

  @Override
  public int fewestUpdates() {
    return 2 * hostile + 3;
  }

  @Override
  public long[] choose(double[][] products, long[] weights) {
    double[] scores = scores(products, hostile);
    int best = 0;
    for (int i = 1; i < scores.length; i++) {
      best = scores[i] < scores[best] ? i : best;
    }
    long[] chosen = new long[weights.length];
    chosen[best] = weights[best];
    return chosen;
  }

  /** For each update the sum of squared distances to its nearest; less is better. */
  static double[] scores(double[][] products, int hostile) {
    int updates = products.length;
    int nearest = Math.min(updates - 1, Math.max(1, updates - hostile - 2));
    double[] scores = new double[updates];
    for (int i = 0; i < updates; i++) {
      double[] squares = new double[updates];
      for (int j = 0; j < updates; j++) {
        squares[j] = i == j ? -1 : products[i][i] + products[j][j] - 2 * products[i][j];
      }
      Arrays.sort(squares);
      for (int j = 1; j <= nearest; j++) {
        scores[i] += squares[j];
      }
    }
    return scores;
  }
}
