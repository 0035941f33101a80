// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.codec.Seeded;
import anabranch.protocol.codec.SegmentTransform;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.MaskedParameters;
import anabranch.protocol.privacy.Positions;
import anabranch.protocol.privacy.RingSum;
import anabranch.udf.aggregation.rule.SummingRule;
import anabranch.udf.message.Order;
import anabranch.udf.message.RoundTerms;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Adds up a masked parameter segment in the wide encoding.
 *
 * @param ring whether its modulus is a power of two
 */
record WideParameterSum(
    MaskedParameters encoding, SegmentTransform transform, int length, boolean ring) {

  static WideParameterSum of(ModelManifest manifest, Segment segment, RoundTerms terms) {
    return new WideParameterSum(
        new MaskedParameters(segment, terms.wideParameters()),
        SegmentTransform.of(terms.transform(), manifest, segment),
        segment.length(),
        terms.wideParameters().ring() && RingSum.suits(segment));
  }

  /**
   * Adds the payload of a site or, with a weight of 0, of an unmasking server.
   *
   * @param before null for the first payload
   */
  long[][] add(long[][] before, Order.Fold fold, SegmentUpdate update) {
    if (ring) {
      int coefficients = transform.coefficients();
      long[][] sum = before == null ? new long[][] {RingSum.newSum(coefficients)} : before;
      int[] drawn = update.indexCode() instanceof Seeded seeded ? seeded.draw(coefficients) : null;
      RingSum.add(sum[0], update.values(), drawn, Long.signum(fold.weight()));
      return sum;
    }
    long[][] sum = before == null ? encoding.newSum(transform.coefficients()) : before;
    int[] positions = new Positions(update.indexCode(), transform.coefficients()).elements();
    if (fold.weight() == 0) {
      encoding.addAnswer(sum, update.values(), positions, (long) fold.scale());
    } else {
      encoding.addUpdate(sum, update.values(), positions, Long.signum(fold.weight()));
    }
    return sum;
  }

  /**
   * Returns what the rule makes of the sites' weighted sum, or empty if a mask was wrong.
   *
   * @param extent receives that of a ring's sum
   */
  Optional<ServerStep.Mean> mean(
      SummingRule rule, long[][] sum, long weight, Consumer<RingSum.Extent> extent) {
    return open(sum, extent).map(totals -> RoundMean.whole(elements(means(rule, totals, weight))));
  }

  private Optional<double[]> open(long[][] sum, Consumer<RingSum.Extent> extent) {
    if (!ring) {
      return encoding.open(sum);
    }
    Optional<RingSum.Opened> opened = RingSum.open(sum[0]);
    opened.map(RingSum.Opened::extent).ifPresent(extent);
    return opened.map(each -> encoding.toChanges(each.units()));
  }

  /** A rule takes integers. The totals differ too much for one unit, so each has its own. */
  private static double[] means(SummingRule rule, double[] totals, long weight) {
    long[][] integers = new long[1][totals.length];
    double[] means = new double[totals.length];
    double[] one = new double[1];
    for (int i = 0; i < totals.length; i++) {
      double unit = totals[i] == 0 ? 1 : Math.ulp(totals[i]);
      integers[0][i] = (long) (totals[i] / unit);
      rule.mean(integers, i, 1, weight, unit, one);
      means[i] = one[0];
    }
    return means;
  }

  private double[] elements(double[] coefficients) {
    if (transform.isIdentity()) {
      return coefficients;
    }
    double[] elements = new double[length];
    transform.inverse(coefficients, elements);
    return elements;
  }
}
