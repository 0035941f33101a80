// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

/** A reference accountant that integrates densities and shares no code with the product's. */
final class GaussianAccountant {
  private static final double STEP = 1e-3;

  private GaussianAccountant() {}

  /**
   * The ε of composed Gaussian mechanisms, by bisection on the hockey-stick divergence.
   *
   * @param cost the sum of (sensitivity / standard deviation)² over the mechanisms
   */
  static double epsilon(double cost, double delta) {
    double shift = Math.sqrt(cost);
    double low = 0;
    double high = 100;
    while (high - low > 1e-5) {
      double epsilon = (low + high) / 2;
      double factor = Math.exp(epsilon);
      double divergence = 0;
      for (double x = 0; x < shift + 10; x += STEP) {
        divergence += STEP * Math.max(0, density(x - shift) - factor * density(x));
      }
      if (divergence > delta) {
        low = epsilon;
      } else {
        high = epsilon;
      }
    }
    return high;
  }

  private static double density(double x) {
    return Math.exp(-x * x / 2) / Math.sqrt(2 * Math.PI);
  }
}
