// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.lowrank;

/** Orthonormalizes integer vectors with the same bits on every machine. */
final class GramSchmidt {
  private static final double DEPENDENT = 0x1p-30;

  private GramSchmidt() {}

  /** A vector that the earlier ones span becomes 0. Scalar products are exact integers. */
  static double[][] orthonormal(long[][] vectors) {
    double[][] lower = new double[vectors.length][vectors.length];
    double[][] result = new double[vectors.length][];
    for (int j = 0; j < vectors.length; j++) {
      double[] rest = new double[vectors[j].length];
      for (int i = 0; i < rest.length; i++) {
        rest[i] = vectors[j][i];
      }
      for (int k = 0; k < j; k++) {
        if (lower[k][k] != 0) {
          lower[j][k] = remainder(product(vectors[j], vectors[k]), lower, j, k) / lower[k][k];
          addMultiple(rest, -lower[j][k], result[k]);
        }
      }
      double square = product(vectors[j], vectors[j]);
      double own = remainder(square, lower, j, j);
      lower[j][j] = own > DEPENDENT * square ? Math.sqrt(own) : 0;
      for (int i = 0; i < rest.length; i++) {
        rest[i] = lower[j][j] == 0 ? 0 : rest[i] / lower[j][j];
      }
      result[j] = rest;
    }
    return result;
  }

  private static double product(long[] a, long[] b) {
    long sum = 0;
    for (int i = 0; i < a.length; i++) {
      sum += a[i] * b[i];
    }
    return sum;
  }

  private static double remainder(double product, double[][] lower, int j, int k) {
    double rest = product;
    for (int i = 0; i < k; i++) {
      rest -= lower[j][i] * lower[k][i];
    }
    return rest;
  }

  static void addMultiple(double[] sum, double factor, double[] vector) {
    for (int i = 0; i < vector.length; i++) {
      sum[i] += factor * vector[i];
    }
  }
}
