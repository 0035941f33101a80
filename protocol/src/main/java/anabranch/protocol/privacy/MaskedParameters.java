// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.IntFunction;

/**
 * The wide encoding of one parameter segment in a masked round.
 *
 * <p>A site sends its share of each mean change as an integer of two or four words, which are its
 * residues modulo different primes. The integers are wide enough for very small and very large
 * changes, so the sites need not reveal their scales in order to agree on one.
 */
@Internal
public final class MaskedParameters {

  /** The exponent by which a plan leaves each segment the range of its width. */
  private static final int AUTOMATIC = 64;

  /** Two such words for each element of the longest segment fit one Kafka record. */
  private static final int WORD_BITS = 27;

  /** Segments up to this length, such as biases and small models, get four words. */
  static final int SMALL_SEGMENT = 4096;

  private static final int LANE_BITS = Integer.SIZE;
  private static final long LANE = (1L << LANE_BITS) - 1;
  private static final List<Masks> WORDS = Masks.ofWords(WORD_BITS, 4);

  /**
   * What a round fixes for the parameter segments of a block.
   *
   * @param totalWeight of the whole cohort
   * @param maxExponent changes are within ±2^maxExponent, unless it is {@link #AUTOMATIC}
   * @param ring whether large segments are a {@link RingSum} of the same integers
   */
  public record Terms(long totalWeight, int maxExponent, boolean ring) {

    /** Returns the terms for a trained block, or empty if the plan sends single words. */
    public static Optional<Terms> of(Plan plan, int block) {
      boolean ring = MaskWords.of(plan.training()).isPresent();
      return plan.grids().stream()
          .filter(grid -> grid.block() == block && plan.protectionOrPlain().masksWideParameters())
          .findFirst()
          .map(grid -> new Terms(plan.protection().totalWeight(), grid.maxExponent(), ring));
    }
  }

  private final Segment segment;
  private final long totalWeight;
  private final int words;
  private final int maxExponent;

  /** The units of a change of 1. The largest change leaves a margin for all sites' rounding. */
  private final double scale;

  public MaskedParameters(Segment segment, Terms terms) {
    this.segment = segment;
    this.totalWeight = terms.totalWeight;
    this.words = wordsOf(segment);
    this.maxExponent =
        terms.maxExponent == AUTOMATIC ? WORD_BITS * words / 2 - 12 : terms.maxExponent;
    this.scale = Math.scalb(1023.0, WORD_BITS * words - 11 - maxExponent);
  }

  /** Returns the encoding of a segment, or empty for buffers and for single words. */
  public static Optional<MaskedParameters> of(Plan plan, Segment segment) {
    return Terms.of(plan, segment.block())
        .filter(terms -> segment.role() != Role.BUFFER)
        .map(terms -> new MaskedParameters(segment, terms));
  }

  private static int wordsOf(Segment segment) {
    return segment.length() <= SMALL_SEGMENT ? 4 : 2;
  }

  /** The size of a payload with so many values. Each word's run ends with a masked 0. */
  public static int payloadBytes(Segment segment, int count) {
    return Hidden.packedBytes(wordsOf(segment) * (count + 1), WORD_BITS);
  }

  /** Changes must be within ±2^maxExponent. */
  public int maxExponent() {
    return maxExponent;
  }

  /**
   * Returns the key of an update's dither. It follows from the site's own values, so results stay
   * reproducible, and from all of them, so that it cannot be guessed for a short segment.
   */
  public static byte[] ditherKey(List<SegmentUpdate> plain) {
    byte[] key = new byte[KeyStream.KEY_BYTES];
    for (SegmentUpdate part : plain) {
      key = KeyStream.hmac(key, part.values().toArray());
    }
    return key;
  }

  /** Encodes and masks a site's changes, which must be within the range. */
  public Bytes encode(
      float[] changes, long weight, byte[] ditherKey, List<byte[]> seeds, long planId) {
    // Without the dither, the low digits of a sum would show the changes that are far smaller
    // than the others.
    KeyStream dither = new KeyStream(KeyStream.derive(ditherKey, "dither", segment.index()));
    double factor = (double) weight / totalWeight * scale;
    double[] units = new double[changes.length];
    for (int i = 0; i < units.length; i++) {
      units[i] = Math.rint((1 + dither.nextInt() * 0x1p-57) * changes[i] * factor);
    }
    return pack(
        units.length,
        word -> {
          Masks masks = WORDS.get(word);
          long[] run = new long[units.length + 1];
          for (int i = 0; i < units.length; i++) {
            run[i] = (long) (Math.abs(units[i]) < 0x1p62 ? units[i] : units[i] % masks.prime());
          }
          masks.mask(run, seeds, planId, segment.index());
          return run;
        });
  }

  /** Returns an unmasking server's share of the sum of the masks of so many values. */
  public Bytes share(int count, BiFunction<Masks, Integer, long[]> shareOfRun) {
    return pack(count, word -> shareOfRun.apply(WORDS.get(word), count + 1));
  }

  private Bytes pack(int count, IntFunction<long[]> runOfWord) {
    long[] all = new long[words * (count + 1)];
    for (int word = 0; word < words; word++) {
      System.arraycopy(runOfWord.apply(word), 0, all, word * (count + 1), count + 1);
    }
    return Hidden.pack(all, WORD_BITS);
  }

  /** Returns an empty sum. Two residues share a long, so it takes the memory of a plain sum. */
  public long[][] newSum(int coefficients) {
    return new long[words / 2][coefficients + 1];
  }

  /** Adds a site's payload with values at these positions; a sign of −1 takes it back. */
  public void addUpdate(long[][] sum, Bytes payload, int[] positions, int sign) {
    add(sum, payload, positions, word -> (long) sign);
  }

  /** Applies an unmasking server's payload, identified by its {@link MaskedBuffers#answerCode}. */
  public void addAnswer(long[][] sum, Bytes payload, int[] positions, long code) {
    add(sum, payload, positions, word -> MaskedBuffers.factorOf(WORDS.get(word), code));
  }

  private void add(long[][] sum, Bytes payload, int[] positions, IntFunction<Long> factorOfWord) {
    int count = positions.length;
    for (int word = 0; word < words; word++) {
      Modulus modulus = new Modulus(WORDS.get(word).prime());
      long factor = factorOfWord.apply(word);
      long[] lanes = sum[word / 2];
      int shift = word % 2 * LANE_BITS;
      for (int i = 0; i <= count; i++) {
        int at = i < count ? positions[i] : lanes.length - 1;
        long before = lanes[at] >>> shift & LANE;
        long sent = Hidden.numberAt(payload, word * (count + 1) + i, WORD_BITS);
        long after = modulus.reduce(before + factor * sent);
        lanes[at] += after - before << shift;
      }
    }
  }

  /**
   * Turns an unmasked sum into the weighted sum of the sites' changes.
   *
   * @return empty if a mask was wrong
   */
  public Optional<double[]> open(long[][] sum) {
    long[][] digits = balancedDigits(sum);
    double[] total = new double[sum[0].length];
    for (int word = words - 1; word >= 0; word--) {
      double prime = WORDS.get(word).prime();
      for (int i = 0; i < total.length; i++) {
        total[i] = total[i] * prime + digits[word][i];
      }
    }
    return total[total.length - 1] == 0
        ? Optional.of(toChanges(Arrays.copyOf(total, total.length - 1)))
        : Optional.empty();
  }

  /** Converts sums of the sites' integers to the weighted sums of their changes, in place. */
  public double[] toChanges(double[] units) {
    for (int i = 0; i < units.length; i++) {
      units[i] = units[i] / scale * totalWeight;
    }
    return units;
  }

  /** Garner's algorithm. With digits around 0, a small negative number has no high digits. */
  private long[][] balancedDigits(long[][] sum) {
    long[][] digits = new long[words][sum[0].length];
    for (int word = 0; word < words; word++) {
      Masks masks = WORDS.get(word);
      Modulus modulus = new Modulus(masks.prime());
      long[] lanes = sum[word / 2];
      long[] digit = digits[word];
      int shift = word % 2 * LANE_BITS;
      Arrays.setAll(digit, i -> lanes[i] >>> shift & LANE);
      for (int lower = 0; lower < word; lower++) {
        long inverse = masks.quotient(1, WORDS.get(lower).prime());
        long[] known = digits[lower];
        Arrays.setAll(digit, i -> modulus.reduce((digit[i] - known[i]) * inverse));
      }
      digits[word] = masks.centered(digit, digit.length);
    }
    return digits;
  }
}
