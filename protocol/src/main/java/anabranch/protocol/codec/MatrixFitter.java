// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import java.util.ArrayList;
import java.util.List;

/**
 * Fits low-rank factors and a grid to a matrix, so that the relative error stays within a bound.
 * Each term is found by power iteration on what the rounded earlier ones leave.
 *
 * <p>The arithmetic is on integers below 2^53, so the result is the same on every machine and
 * equals that of the Python client, which uses BLAS.
 */
final class MatrixFitter {

  /** The squares of a full segment then add up to at most 2^51. */
  private static final int MAGNITUDE_BITS = 17;

  private static final int MIN_SIDE = 4;

  /** Rounding one term then uses about 1/30 of the error budget. */
  private static final double FACTOR_NOISE = 0.2;

  /** The widest step of a factor, relative to its root mean square. */
  private static final double COARSEST_FACTOR = 1.2;

  /** A term costs time too, so it may take only this share of the grid's bits. */
  private static final double ADVANTAGE = 0.8;

  private static final int SCALE_BITS = 16;

  private final int rows;
  private final int columns;
  private final int exponent;
  private final double[][] rest;
  private final double[] energyByRow;
  private final List<Approximation.Term> terms = new ArrayList<>();
  private double energy;
  private long termBits;

  private MatrixFitter(float[] values, int offset, int rows, int columns) {
    this.rows = rows;
    this.columns = columns;
    double largest = largest(values, offset, rows * columns);
    exponent =
        largest == 0
            ? 0
            : Math.max(Approximation.MIN_EXPONENT, Math.getExponent(largest) + 1 - MAGNITUDE_BITS);
    rest = new double[rows][];
    energyByRow = new double[rows];
    for (int row = 0; row < rows; row++) {
      rest[row] = integers(values, offset + row * columns);
      energyByRow[row] = dot(rest[row], rest[row]);
      energy += energyByRow[row];
    }
  }

  /** Approximates a finite matrix to within {@code error} times its norm. */
  static Approximation fit(float[] values, int offset, int rows, int columns, double error) {
    return new MatrixFitter(values, offset, rows, columns).fit(error);
  }

  private Approximation fit(double error) {
    double rounding = Math.sqrt(rows * columns) / 2;
    double distance = Math.max(0, error * (Math.sqrt(energy) - rounding) - rounding);
    double budget = distance * distance;
    IntegerGrid chosen = IntegerGrid.choose(rest, energy, budget);
    if (chosen.step() > 0 && budget > 0 && Math.min(rows, columns) >= MIN_SIDE) {
      addTerms(budget, chosen.bits());
    }
    if (!terms.isEmpty()) {
      IntegerGrid ofRest = IntegerGrid.choose(rest, energy, budget);
      if (termBits + ofRest.bits() < chosen.bits()) {
        chosen = ofRest;
      } else {
        terms.forEach(term -> add(term, 1));
        terms.clear();
      }
    }
    int step = chosen.step();
    double[] grid = new double[step == 0 ? 0 : rows * columns];
    while (step > 0 && quantize(step, grid) > budget) {
      step -= 1 + step / 64;
    }
    return new Approximation(rows, columns, exponent, terms, step, grid);
  }

  /** Stops when the error is within the budget, or the grid would lower it with fewer bits. */
  private void addTerms(double budget, long gridBits) {
    double price = ADVANTAGE * gridBits / StrictMath.log(energy / budget);
    double step = Math.sqrt(FACTOR_NOISE * budget / (rows + columns));
    while (energy > budget && terms.size() < Approximation.maxRank(rows, columns)) {
      double[] guess = direction(times(direction(rest[largestRow()])));
      double[] right = factor(transposedTimes(guess), guess, step);
      double[] product = times(right);
      double[] left = factor(product, right, step);
      double squares = dot(right, right);
      double scale = Math.rint(dot(left, product) / (dot(left, left) * squares));
      double remaining = 0;
      for (int row = 0; row < rows; row++) {
        energyByRow[row] -= scale * left[row] * (2 * product[row] - scale * left[row] * squares);
        remaining += energyByRow[row];
      }
      long bits = bits(left) + bits(right) + SCALE_BITS;
      if (bits >= price * StrictMath.log(energy / Math.max(remaining, budget))) {
        return;
      }
      Approximation.Term term = new Approximation.Term((int) scale, left, right);
      add(term, -1);
      terms.add(term);
      termBits += bits;
      energy = remaining;
    }
  }

  /** Fills the grid and returns its squared error. */
  private double quantize(int step, double[] grid) {
    double squares = 0;
    for (int row = 0; row < rows; row++) {
      squares += quantize(rest[row], step, grid, row * columns);
    }
    return squares;
  }

  private static double quantize(double[] row, double step, double[] levels, int offset) {
    double squares = 0;
    for (int i = 0; i < row.length; i++) {
      levels[offset + i] = IntegerGrid.level(row[i], step);
      double error = row[i] - step * levels[offset + i];
      squares += error * error;
    }
    return squares;
  }

  private double[] integers(float[] values, int offset) {
    double perUnit = Math.scalb(1.0, -exponent);
    double[] row = new double[columns];
    for (int i = 0; i < columns; i++) {
      row[i] = Math.rint(values[offset + i] * perUnit);
    }
    return row;
  }

  private void add(Approximation.Term term, int sign) {
    for (int row = 0; row < rows; row++) {
      Approximation.addMultiple(rest[row], sign * term.scale() * term.left()[row], term.right());
    }
  }

  private int largestRow() {
    int best = 0;
    for (int row = 1; row < rows; row++) {
      best = energyByRow[row] > energyByRow[best] ? row : best;
    }
    return best;
  }

  private double[] times(double[] vector) {
    double[] product = new double[rows];
    for (int row = 0; row < rows; row++) {
      product[row] = dot(rest[row], vector);
    }
    return product;
  }

  private double[] transposedTimes(double[] vector) {
    double[] product = new double[columns];
    for (int row = 0; row < rows; row++) {
      Approximation.addMultiple(product, vector[row], rest[row]);
    }
    return product;
  }

  private static double[] direction(double[] vector) {
    double scale = Approximation.MAX_FACTOR / largest(vector);
    double[] rounded = new double[vector.length];
    for (int i = 0; i < vector.length; i++) {
      rounded[i] = Math.rint(vector[i] * scale);
    }
    return rounded;
  }

  /** Rounds the product of the matrix and the other factor. The step is for a norm of 1. */
  private static double[] factor(double[] product, double[] other, double step) {
    double largest = largest(product);
    double[] levels = direction(product);
    double typical =
        Math.sqrt(dot(levels, levels) / product.length) * largest / Approximation.MAX_FACTOR;
    double width = Math.min(step * Math.sqrt(dot(other, other)), COARSEST_FACTOR * typical);
    quantize(product, Math.max(width, largest / Approximation.MAX_FACTOR), levels, 0);
    return levels;
  }

  private static long bits(double[] factor) {
    int[] histogram = new int[(int) largest(factor) + 1];
    IntegerGrid.count(factor, 0, histogram);
    return IntegerGrid.bits(histogram);
  }

  /** The largest magnitude, or NaN if there is one. */
  static float largest(float[] values, int offset, int count) {
    int bits = 0;
    for (int i = offset; i < offset + count; i++) {
      bits = Math.max(bits, Float.floatToRawIntBits(values[i]) & Integer.MAX_VALUE);
    }
    return Float.intBitsToFloat(bits);
  }

  private static double largest(double[] vector) {
    double largest = 0;
    for (double value : vector) {
      largest = Math.max(largest, Math.abs(value));
    }
    return largest;
  }

  /** Four sums, so that no addition waits for the one before it. */
  private static double dot(double[] a, double[] b) {
    double s0 = 0;
    double s1 = 0;
    double s2 = 0;
    double s3 = 0;
    int i = 0;
    for (; i < a.length - 3; i += 4) {
      s0 += a[i] * b[i];
      s1 += a[i + 1] * b[i + 1];
      s2 += a[i + 2] * b[i + 2];
      s3 += a[i + 3] * b[i + 3];
    }
    for (; i < a.length; i++) {
      s0 += a[i] * b[i];
    }
    return s0 + s1 + s2 + s3;
  }
}
