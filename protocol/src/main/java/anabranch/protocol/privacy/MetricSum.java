// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Internal;
import anabranch.protocol.message.MaskedMetric;
import anabranch.protocol.message.MaskedMetrics;
import java.math.BigInteger;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The masked values of one metric, added up. See "Masked metrics" in {@code docs/protocol.md}.
 *
 * @param total of the values times their weights
 * @param weight the sum of those weights
 * @param rows on which the values rest, as far as a site counts them: up to 4,095
 */
@Internal
public record MetricSum(double total, long weight, long rows) {

  /** The most metrics that a round sums. */
  static final int MAX_NAMES = 64;

  static final int WORD_BITS = 31;
  static final List<Masks> WORDS = Masks.ofWords(WORD_BITS, 8);

  /** Takes the place of a segment's index in the derivation of the masks. */
  static final int SEGMENT = -1;

  private static final int UNIT_EXPONENT = -64;

  /** No honest sum is larger, so the remaining 33 bits of the words show a wrong mask. */
  private static final int MAX_BITS = 214;

  /** A hidden weight lies above these bits of its value, and the rows lie above the weight. */
  private static final int VALUE_BITS = 160;

  private static final int WEIGHT_BITS = 41;

  /** The names that any of the sites has masked a value for, in ascending order. */
  static List<String> names(List<MaskedMetrics> sites) {
    return valuesOf(sites).map(MaskedMetric::name).distinct().sorted().toList();
  }

  /** The sites' entries whose values are part of a metric's sum. */
  static Stream<MaskedMetric> valuesOf(List<MaskedMetrics> sites, String name) {
    return valuesOf(sites).filter(entry -> entry.name().equals(name));
  }

  private static Stream<MaskedMetric> valuesOf(List<MaskedMetrics> sites) {
    return sites.stream().flatMap(site -> site.entries().stream()).filter(MaskedMetric::hasValue);
  }

  /** Returns the sum with these residues, or empty if a mask was wrong. */
  static Optional<MetricSum> of(long[] residues, List<MaskedMetrics> sites, String name) {
    BigInteger units = new Residues(WORDS).combine(word -> residues[word]);
    List<Long> weights = valuesOf(sites, name).map(MaskedMetric::weight).toList();
    long stated = weights.stream().mapToLong(weight -> Math.max(0, weight)).sum();
    BigInteger counts = BigInteger.ZERO;
    if (weights.contains(MaskedMetric.HIDDEN_WEIGHT)) {
      counts = units.add(BigInteger.ONE.shiftLeft(VALUE_BITS - 1)).shiftRight(VALUE_BITS);
      units = units.subtract(counts.shiftLeft(VALUE_BITS));
    }
    if (units.bitLength() > MAX_BITS || counts.signum() < 0 || counts.bitLength() >= Long.SIZE) {
      return Optional.empty();
    }
    return Optional.of(
        new MetricSum(
            Math.scalb(units.doubleValue(), UNIT_EXPONENT),
            stated + counts.longValue() % (1L << WEIGHT_BITS),
            stated + (counts.longValue() >> WEIGHT_BITS)));
  }
}
