// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.update;

/** The measure for what is much beside others, which fewer than a quarter of them cannot raise. */
public final class Quartile {

  private Quartile() {}

  /**
   * What three of four values do not exceed. It is never the greatest of several: of two it is the
   * smaller.
   *
   * @param rising at least one
   */
  public static double upper(double[] rising) {
    return rising[3 * (rising.length - 1) / 4];
  }
}
