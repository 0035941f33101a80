// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import java.util.stream.IntStream;

/**
 * A grid for integers with the estimated size of its codes.
 *
 * @param step 0 if sending nothing is close enough
 */
record IntegerGrid(int step, long bits) {

  /** In steps. A zero is so much cheaper than a one that it is worth a larger error. */
  private static final double DEAD_ZONE = 0.7;

  /** Estimates the widest step whose squared error is within the budget, from a histogram. */
  static IntegerGrid choose(double[][] x, double energy, double budget) {
    if (energy <= budget) {
      return new IntegerGrid(0, 0);
    }
    int shift = Math.max(0, Math.getExponent(Math.sqrt(budget / (x.length * x[0].length))) - 3);
    int[] histogram = new int[((int) Math.sqrt(energy) >> shift) + 1];
    for (double[] row : x) {
      count(row, shift, histogram);
    }
    int[] bins = IntStream.range(0, histogram.length).filter(bin -> histogram[bin] > 0).toArray();
    int fits = 1;
    int tooWide = center(bins[bins.length - 1], shift) + 1;
    while (tooWide - fits > 1 + fits / 128) {
      int step = (fits + tooWide) / 2;
      double squares = 0;
      for (int bin : bins) {
        double error = center(bin, shift) - step * level(center(bin, shift), step);
        squares += histogram[bin] * (error * error);
      }
      if (squares <= budget) {
        fits = step;
      } else {
        tooWide = step;
      }
    }
    int[] levels = new int[(int) level(center(bins[bins.length - 1], shift), fits) + 1];
    for (int bin : bins) {
      levels[(int) level(center(bin, shift), fits)] += histogram[bin];
    }
    return new IntegerGrid(fits, bits(levels));
  }

  private static int center(int bin, int shift) {
    return (2 * bin + 1 << shift) / 2;
  }

  static void count(double[] integers, int shift, int[] histogram) {
    for (double integer : integers) {
      histogram[Math.abs((int) integer) >> shift]++;
    }
  }

  static double level(double value, double step) {
    double exact = value / step;
    // All ones outside the dead zone. A branch would be mispredicted for every third value.
    long isKept = ~Double.doubleToRawLongBits(Math.abs(exact) - DEAD_ZONE) >> Long.SIZE - 1;
    return Double.longBitsToDouble(Double.doubleToRawLongBits(Math.rint(exact)) & isKept);
  }

  /** The entropy of magnitudes with these counts, plus a bit for each sign. */
  static long bits(int[] histogram) {
    double total = IntStream.of(histogram).sum();
    double nats = 0;
    for (int count : histogram) {
      nats += count == 0 ? 0 : count * StrictMath.log(total / count);
    }
    return Math.round(nats / StrictMath.log(2) + total - histogram[0]);
  }
}
