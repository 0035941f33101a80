// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation;

/**
 * Extends a round's {@link FixedPointGrid} to any magnitude. Band b is a further 64-bit sum whose
 * unit is 2^(b·width) units of the grid, and band 0 is the grid itself.
 *
 * <p>A value's band depends on its own update alone. Sums therefore stay independent of the order
 * of arrival, and an update can be subtracted again exactly.
 *
 * @param productBits P, such that the round's sums cannot overflow with products up to 2^P units
 * @param finer whether small values use bands below 0; otherwise they are rounded to the grid
 */
public record Bands(int productBits, boolean finer) {
  /** For a round that was opened by a release without bands. */
  public static final Bands OF_OLDER_ROUND = new Bands(FixedPointGrid.productBits(1), false);

  /** Products have this many bits above their unit: rounding stays well below a float32's. */
  private static final int PRECISION_BITS = 27;

  /**
   * The band for a product, or for all products of a tensor of which this is the largest.
   *
   * @param units its magnitude in units of the grid
   */
  public int of(double units) {
    if (units == 0 || !finer && units <= Math.scalb(1.0, productBits)) {
      return 0;
    }
    return Math.floorDiv(Math.getExponent(units) - PRECISION_BITS, width());
  }

  /** The unit of a band, in units of the grid. */
  public double unit(int band) {
    return Math.scalb(1.0, band * width());
  }

  private int width() {
    return productBits - PRECISION_BITS;
  }
}
