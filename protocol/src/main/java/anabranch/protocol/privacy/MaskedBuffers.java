// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.model.Tensor;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.stream.IntStream;

/**
 * The wide encoding of one buffer segment in a masked round.
 *
 * <p>A site sends the weighted change of each element as an integer of several words. The words are
 * the integer's residues modulo different primes, and each is masked modulo its prime. Unlike sums
 * of digits, sums of residues reveal nothing but the sum of the integers.
 */
public final class MaskedBuffers {

  /** The metric by which an unmasking server's answer declares that it supports this encoding. */
  public static final String SUPPORT_METRIC = "bufferRange";

  private static final String EXTRA = PlanExtras.PREFIX + "buffer-range";
  private static final String AUTO = "auto";

  private static final int WORD_BITS = 31;

  /** The number of words that fit one Kafka record. */
  private static final int MAX_SEGMENT_WORDS = 224_000;

  /** Tensors up to this size, such as running statistics, get their words first. */
  private static final int SMALL_TENSOR = 8192;

  /** A sum stays within 2^−4 of its words' range, so that a wrong mask is detected. */
  private static final int HEADROOM_BITS = 4;

  /** The difference of any two float32 values is within ±2^129. */
  private static final int FULL_RANGE = 129;

  /** An automatic range takes half of an element's bits beyond these: ±64 for one word. */
  private static final int PRECISION_BITS = 15;

  private static final int OPENER_BITS = 8;

  /** One modulus for each word; enough for the full range at any weight. */
  private static final List<Masks> WORDS = Masks.ofWords(WORD_BITS, 13);

  /**
   * What a round fixes for all buffer segments.
   *
   * @param weightBits H; the weights of the cohort add up to at most 2^H
   * @param maxExponent changes are within ±2^maxExponent; null for as much as the words allow
   */
  public record Terms(int weightBits, Integer maxExponent) {

    /**
     * Returns the terms of a plan, or empty if it uses the single-word encoding.
     *
     * @throws IllegalArgumentException if the plan names a range that this release does not know
     */
    public static Optional<Terms> of(Plan plan) {
      String range = plan.training().extra().get(EXTRA);
      if (range == null || plan.protectionOrPlain().kind() != Protection.Kind.MASKED) {
        return Optional.empty();
      }
      if (!range.matches(AUTO + "|-?[0-9]{1,3}")) {
        throw new IllegalArgumentException(
            "the plan has an unknown " + EXTRA + ": upgrade this program");
      }
      BigInteger weights =
          BigInteger.valueOf(plan.maxSamples()).multiply(BigInteger.valueOf(plan.cohort().size()));
      return Optional.of(
          new Terms(
              weights.subtract(BigInteger.ONE).bitLength(),
              range.equals(AUTO) ? null : Integer.valueOf(range)));
    }

    private int wordsForExactSum() {
      int range = maxExponent == null ? FULL_RANGE : Math.min(FULL_RANGE, maxExponent);
      int bits = range - ExactFloats.UNIT_EXPONENT + weightBits + HEADROOM_BITS;
      return Math.max(1, (bits + WORD_BITS - 1) / WORD_BITS);
    }

    private int range(int words) {
      int range = maxExponent == null ? (capacity(words) - PRECISION_BITS) / 2 : maxExponent;
      return Math.min(FULL_RANGE, range);
    }

    private int unitExponent(int words) {
      return Math.max(ExactFloats.UNIT_EXPONENT, range(words) + weightBits - capacity(words));
    }
  }

  /**
   * The part of a tensor that lies in the segment.
   *
   * @param from its first element in the segment
   * @param words for each of its elements
   */
  private record Piece(int from, int length, int words) {}

  private final ModelManifest manifest;
  private final Segment segment;
  private final Terms terms;
  private final List<Piece> pieces;

  /** The payload holds all first words, then all second words and so on; where each run starts. */
  private final int[] starts;

  public MaskedBuffers(ModelManifest manifest, Segment segment, Terms terms) {
    this.manifest = manifest;
    this.segment = segment;
    this.terms = terms;
    this.pieces = allocate(tensorsOf(manifest, segment), segment, terms.wordsForExactSum());
    this.starts = new int[pieces.stream().mapToInt(Piece::words).max().orElseThrow() + 1];
    for (Piece piece : pieces) {
      for (int word = 1; word < starts.length; word++) {
        starts[word] += Math.min(word, piece.words) * piece.length;
      }
    }
  }

  /** Returns the encoding of a segment, or empty if the plan sends it in single words. */
  public static Optional<MaskedBuffers> of(Plan plan, ModelManifest manifest, Segment segment) {
    return Terms.of(plan)
        .filter(terms -> segment.role() == Role.BUFFER)
        .map(terms -> new MaskedBuffers(manifest, segment, terms));
  }

  /**
   * Makes a plan ask for this encoding.
   *
   * @param maxExponent as {@link Terms#maxExponent}
   */
  public static TrainingSettings request(TrainingSettings training, Integer maxExponent) {
    return training.withExtra(EXTRA, maxExponent == null ? AUTO : maxExponent.toString());
  }

  /** Whether some plan could ask for a payload of this length for a buffer segment. */
  public static boolean isPossibleLength(Segment segment, int bytes) {
    int most = Math.min(MAX_SEGMENT_WORDS, WORDS.size() * segment.length());
    return Hidden.packedBytes(segment.length(), WORD_BITS) <= bytes
        && bytes <= Hidden.packedBytes(most, WORD_BITS);
  }

  private static List<Piece> tensorsOf(ModelManifest manifest, Segment segment) {
    List<Piece> tensors = new ArrayList<>();
    for (Tensor tensor : manifest.tensorsOf(segment)) {
      int from = Math.max(0, tensor.offset() - segment.offset());
      int to = Math.min(segment.length(), tensor.offset() + tensor.size() - segment.offset());
      tensors.add(new Piece(from, to - from, 1));
    }
    return tensors;
  }

  /** Shares a record's spare words evenly among small tensors, and the rest among large ones. */
  private static List<Piece> allocate(List<Piece> tensors, Segment segment, int wanted) {
    List<Piece> pieces = new ArrayList<>();
    int spare = MAX_SEGMENT_WORDS - segment.length();
    for (boolean small : new boolean[] {true, false}) {
      List<Piece> group = tensors.stream().filter(t -> t.length <= SMALL_TENSOR == small).toList();
      int left = group.stream().mapToInt(Piece::length).sum();
      for (Piece tensor : group) {
        int fair = (spare + left - 1) / left;
        int extra = Math.min(wanted - 1, Math.min(fair, spare / tensor.length));
        pieces.add(new Piece(tensor.from, tensor.length, 1 + extra));
        spare -= extra * tensor.length;
        left -= tensor.length;
      }
    }
    return pieces;
  }

  /** The sum of so many words is within ±2^capacity. */
  private static int capacity(int words) {
    return WORD_BITS * words - HEADROOM_BITS;
  }

  /** The number of words in the segment's payload. */
  public int words() {
    return starts[starts.length - 1];
  }

  /**
   * Encodes and masks a site's values. Here and in {@link #mean}, all values are finite.
   *
   * @param received the segment's values in the version that the site trained on
   * @param seeds of the update's masks
   * @throws OutOfRangeException if a change does not fit
   */
  public Bytes encode(
      float[] trained, float[] received, long weight, List<byte[]> seeds, long planId) {
    long[] words = new long[words()];
    int[] next = starts.clone();
    for (Piece piece : pieces) {
      for (int i = piece.from; i < piece.from + piece.length; i++) {
        if (trained[i] != received[i]) {
          BigInteger change = change(piece, i, trained[i], received[i]);
          // Toward zero, the result lies between the two values: a variance cannot turn negative.
          BigInteger number =
              ExactFloats.truncate(
                  change.multiply(BigInteger.valueOf(weight)), terms.unitExponent(piece.words));
          for (int word = 0; word < piece.words; word++) {
            words[next[word] + i - piece.from] = number.mod(prime(word)).longValue();
          }
        }
      }
      advance(next, piece);
    }
    return pack((word, count) -> {
      long[] run = Arrays.copyOfRange(words, starts[word], starts[word + 1]);
      WORDS.get(word).mask(run, seeds, planId, segment.index());
      return run;
    });
  }

  private BigInteger change(Piece piece, int element, float trained, float received) {
    int range = terms.range(piece.words);
    BigInteger change = ExactFloats.units(trained).subtract(ExactFloats.units(received));
    if (change.abs().compareTo(BigInteger.ONE.shiftLeft(range - ExactFloats.UNIT_EXPONENT)) > 0) {
      throw new OutOfRangeException(
          OutOfRangeException.tensorAt(manifest, segment, element),
          "change",
          (double) trained - received,
          range,
          "raise " + OutOfRangeException.BUFFERS);
    }
    return change;
  }

  /** Returns an unmasking server's share of the sum of the masks. */
  public Bytes share(BiFunction<Masks, Integer, long[]> shareOfRun) {
    return pack((word, count) -> shareOfRun.apply(WORDS.get(word), count));
  }

  private Bytes pack(BiFunction<Integer, Integer, long[]> runOfWord) {
    long[] words = new long[words()];
    for (int word = 0; word + 1 < starts.length; word++) {
      int count = starts[word + 1] - starts[word];
      System.arraycopy(runOfWord.apply(word, count), 0, words, starts[word], count);
    }
    return Hidden.pack(words, WORD_BITS);
  }

  /**
   * Identifies an answer among those that unmask a sum. Its Lagrange factor differs for each prime,
   * so a fold order carries this number instead of the factor.
   */
  public static long answerCode(int opener, Collection<Integer> answered) {
    return opener | answered.stream().mapToLong(other -> 1L << OPENER_BITS + other).sum();
  }

  /** The Lagrange factor that an {@link #answerCode} stands for. */
  static long factorOf(Masks masks, long code) {
    List<Integer> answered =
        IntStream.range(1, OPENER_BITS)
            .filter(other -> (code >> OPENER_BITS + other & 1) == 1)
            .boxed()
            .toList();
    return masks.factor((int) code & (1 << OPENER_BITS) - 1, answered);
  }

  /** Whether a payload has the length of this encoding. */
  public boolean fits(Bytes payload) {
    return payload.length() == Hidden.packedBytes(words(), WORD_BITS);
  }

  /** Adds a site's payload to a sum of {@link #words} words; a sign of −1 takes it back. */
  public void addUpdate(long[] sum, Bytes payload, int sign) {
    long[] words = Hidden.unpack(payload, words(), WORD_BITS);
    for (int i = 0; i < words.length; i++) {
      sum[i] += sign * words[i];
    }
  }

  /** Applies an unmasking server's payload, identified by its {@link #answerCode}, to a sum. */
  public void addAnswer(long[] sum, Bytes payload, long code) {
    long[] words = Hidden.unpack(payload, words(), WORD_BITS);
    for (int word = 0; word + 1 < starts.length; word++) {
      Masks masks = WORDS.get(word);
      long factor = factorOf(masks, code);
      for (int i = starts[word]; i < starts[word + 1]; i++) {
        sum[i] += factor * words[i] % masks.prime();
      }
    }
  }

  /**
   * Turns an unmasked sum into the weighted mean of the sites' values.
   *
   * @param current the segment's values in the version that the sites trained on
   * @param weight the sum of their weights
   * @return NaN for each element that does not change; empty if a mask was wrong
   */
  public Optional<double[]> mean(long[] sum, float[] current, long weight) {
    double[] mean = new double[segment.length()];
    Arrays.fill(mean, Double.NaN);
    int[] next = starts.clone();
    for (Piece piece : pieces) {
      Residues residues = new Residues(WORDS.subList(0, piece.words));
      BigInteger limit = BigInteger.ONE.shiftLeft(capacity(piece.words));
      int shift = terms.unitExponent(piece.words) - ExactFloats.UNIT_EXPONENT;
      for (int i = piece.from; i < piece.from + piece.length; i++) {
        int element = i - piece.from;
        BigInteger change = residues.combine(word -> sum[next[word] + element]);
        if (change.signum() == 0) {
          continue;
        }
        if (change.abs().compareTo(limit) > 0) {
          return Optional.empty();
        }
        BigInteger total =
            ExactFloats.units(current[i])
                .multiply(BigInteger.valueOf(weight))
                .add(change.shiftLeft(shift));
        mean[i] = Math.scalb(total.doubleValue() / weight, ExactFloats.UNIT_EXPONENT);
      }
      advance(next, piece);
    }
    return Optional.of(mean);
  }

  private static void advance(int[] next, Piece piece) {
    for (int word = 0; word < piece.words; word++) {
      next[word] += piece.length;
    }
  }

  private static BigInteger prime(int word) {
    return BigInteger.valueOf(WORDS.get(word).prime());
  }
}
