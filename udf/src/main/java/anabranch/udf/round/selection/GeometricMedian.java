// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.selection;

import anabranch.udf.choice.Choice;
import java.util.Arrays;

/**
 * The point with the least sum of distances to all updates, by Weiszfeld's iteration: weights w ←
 * 1/‖x − Σwx‖ until they stand still. It is a mean with other weights, rounded to a millionth, so
 * that the last bits of the distances do not matter.
 */
@Choice(
    name = "geometric-median",
    purpose =
        "The unweighted geometric median, which gives distant updates little weight."
            + " Tolerates fewer than half Byzantine sites.",
    source = "Pillutla et al., arXiv 1912.13445")
public record GeometricMedian() implements Selection {

  /** What the weights add up to. */
  private static final long TOTAL = 1 << 20;

  private static final int MOST_ITERATIONS = 1000;

  @Override
  public long greatestWeight(long weight) {
    return TOTAL;
  }

  @Override
  public long[] choose(double[][] products, long[] weights) {
    int updates = products.length;
    double[] shares = new double[updates];
    Arrays.fill(shares, 1.0 / updates);
    double moved = 1;
    for (int i = 0; i < MOST_ITERATIONS && moved > 1e-9; i++) {
      double[] next = nearer(products, shares);
      moved = 0;
      for (int j = 0; j < updates; j++) {
        moved = Math.max(moved, Math.abs(next[j] - shares[j]));
      }
      shares = next;
    }
    return Arrays.stream(shares).mapToLong(share -> Math.round(share * TOTAL)).toArray();
  }

  /** One iteration. */
  private static double[] nearer(double[][] products, double[] shares) {
    int updates = shares.length;
    double[] withMean = new double[updates];
    double squaredMean = 0;
    for (int j = 0; j < updates; j++) {
      for (int k = 0; k < updates; k++) {
        withMean[j] += shares[k] * products[j][k];
      }
      squaredMean += shares[j] * withMean[j];
    }
    double[] next = new double[updates];
    double total = 0;
    for (int j = 0; j < updates; j++) {
      double square = squaredMean - 2 * withMean[j] + products[j][j];
      // Whoever lies on the mean would count for ever; below this the distance is rounding.
      double terms = squaredMean + 2 * Math.abs(withMean[j]) + products[j][j];
      double least = Math.max(Double.MIN_NORMAL, 1e-14 * terms);
      next[j] = 1 / Math.sqrt(Math.max(least, square));
      total += next[j];
    }
    for (int j = 0; j < updates; j++) {
      next[j] /= total;
    }
    return next;
  }
}
