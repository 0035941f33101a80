// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.privacy.KeyStream;
import anabranch.udf.message.Order;

/** Adds the job's noise to a segment's sum. */
final class SumNoise {

  private SumNoise() {}

  /**
   * In whole units: rounding commutes with adding them, so the guarantee is that of the Gaussian.
   */
  static void add(long[] sum, Order.Perturbation noise, int unitExponent) {
    KeyStream stream = new KeyStream(noise.key().toArray());
    double deviation = Math.scalb(noise.deviation(), -unitExponent);
    for (int element : noise.positions().elements()) {
      sum[element] += (long) Math.rint(deviation * stream.nextGaussian());
    }
  }
}
