// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.codec.Seeded;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.Openers;
import anabranch.protocol.model.Digest;
import java.math.BigInteger;
import java.util.Arrays;
import java.util.Collection;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.IntStream;
import org.apache.commons.math3.primes.Primes;

/**
 * Masks that any t of c openers can take off a sum, and off nothing less: pseudo-random secret
 * sharing (Cramer, Damgård and Ishai, TCC 2005). A client adds one mask for each set of c − t + 1
 * openers, so t − 1 of them lack one. What the openers answer lies on a polynomial of degree t − 1
 * whose value at 0 is the sum of all masks.
 */
public final class Masks {

  /** With fewer, a client that takes its own update off the sum has another's. */
  public static final int FEWEST_CONTRIBUTORS = 3;

  /** The modulus for each number of bits. */
  private static final int[] PRIMES =
      IntStream.range(0, Integer.SIZE)
          .map(bits -> bits < Byte.SIZE ? 0 : primeBelow(1L << bits))
          .toArray();

  /** Honest sums fill a quarter of the range, so a wrong mask shows in three of four values. */
  private static final int HEADROOM = 8;

  private final int bits;
  private final long prime;

  /** Which word of a wide number these masks are for, from 1; 0 for a single word. */
  private final int word;

  /**
   * @throws IllegalArgumentException unless there are 8 to 31 bits
   */
  public Masks(int bits) {
    if (bits < Byte.SIZE || bits >= Integer.SIZE) {
      throw new IllegalArgumentException("a masked number has 8 to 31 bits, not " + bits);
    }
    this.bits = bits;
    this.prime = PRIMES[bits];
    this.word = 0;
  }

  private Masks(int bits, long prime, int word) {
    this.bits = bits;
    this.prime = prime;
    this.word = word;
  }

  /** Independent masks for the words of a wide number, modulo the largest primes below 2^bits. */
  static List<Masks> ofWords(int bits, int count) {
    int[] primes = IntStream.iterate(PRIMES[bits], Masks::primeBelow).limit(count).toArray();
    return IntStream.range(0, count).mapToObj(i -> new Masks(bits, primes[i], i + 1)).toList();
  }

  private static int primeBelow(long bound) {
    return IntStream.iterate((int) (bound - 1), n -> n - 1)
        .filter(Primes::isPrime)
        .findFirst()
        .orElseThrow();
  }

  /** p, the greatest prime below 2^bits. */
  public long prime() {
    return prime;
  }

  /** T, the power of two that bounds each of so many whole numbers; 0 if they are too many. */
  public long bound(int contributors) {
    return Long.highestOneBit(prime / HEADROOM / contributors);
  }

  /**
   * What a round's masks are bound to: its plan and its model. If a job shows one client others
   * than the rest, to make its update stand out (Pasquini et al., arXiv 2111.07380), masks do not
   * cancel.
   */
  public static byte[] context(Announcement open) {
    List<BlockVersion> blocks =
        open.blocks().stream()
            .map(block -> new BlockVersion(block.block(), 0, 0, block.digest(), 0))
            .toList();
    byte[] record =
        Records.encodeBaseline(
            new Announcement(
                open.federation(),
                0,
                0,
                0,
                open.manifest(),
                blocks,
                Announcement.State.RUNNING,
                "",
                open.plan(),
                null));
    return Digest.ofContent(record, 0, record.length).toBytes();
  }

  /** The seeds of an update's masks, one for each set of openers. */
  public static List<byte[]> seeds(ExchangeKey own, Openers openers, byte[] context) {
    return openers.sets().stream()
        .map(HexFormat.of()::parseHex)
        .map(set -> seed(own.agree(set), own.publicKey().toArray(), set, context))
        .toList();
  }

  static byte[] seed(byte[] agreed, byte[] maskKey, byte[] setKey, byte[] context) {
    return KeyStream.hmac(agreed, KeyStream.ascii("anabranch mask"), maskKey, setKey, context);
  }

  /** Adds the mask of each seed to the numbers of a segment, which end from 0 to below p. */
  public void mask(long[] numbers, List<byte[]> seeds, long planId, int segment) {
    int low = (1 << bits) - 1;
    for (byte[] seed : seeds) {
      KeyStream stream =
          new KeyStream(
              word == 0
                  ? KeyStream.derive(seed, "mask", planId, segment)
                  : KeyStream.derive(seed, "mask", planId, segment, word));
      stream.addDraws(numbers, low, prime);
    }
    Modulus modulus = new Modulus(prime);
    for (int i = 0; i < numbers.length; i++) {
      numbers[i] = modulus.reduce(numbers[i]);
    }
  }

  /** Adds a multiple of some numbers to a sum, and leaves it from 0 to below p. */
  void addMultiple(long[] sum, long factor, long[] numbers) {
    Modulus modulus = new Modulus(prime);
    for (int i = 0; i < sum.length; i++) {
      sum[i] = modulus.reduce(sum[i] + factor * numbers[i]);
    }
  }

  /** f(opener) of the polynomial that is 1 at 0, and 0 at all openers outside a set. */
  long share(int set, int opener, int count) {
    long product = 1;
    for (int other = 1; other <= count; other++) {
      if ((set >> other - 1 & 1) == 0) {
        product = product * quotient(other - opener, other) % prime;
      }
    }
    return product;
  }

  /**
   * What the answer of one opener is multiplied with to take the masks off: minus Lagrange's factor
   * at 0.
   */
  public long factor(int opener, Collection<Integer> answered) {
    long product = prime - 1;
    for (int other : answered) {
      if (other != opener) {
        product = product * quotient(other, other - opener) % prime;
      }
    }
    return product;
  }

  long quotient(long dividend, long divisor) {
    return Math.floorMod(
        dividend * BigInteger.valueOf(divisor).modInverse(BigInteger.valueOf(prime)).longValue(),
        prime);
  }

  /**
   * Adds a segment's masked numbers, or an opener's.
   *
   * @param sum of each coefficient; not reduced, so that its order does not matter
   * @param factor between −p and p
   */
  public void add(long[] sum, SegmentUpdate update, long factor) {
    int[] drawn = update.indexCode() instanceof Seeded seeded ? seeded.draw(sum.length) : null;
    Bytes packed = update.values();
    int sign = Long.signum(factor);
    long size = Math.abs(factor);
    if (size == 1) {
      Hidden.addTo(sum, drawn, packed, update.count(), bits, sign);
      return;
    }
    Modulus modulus = new Modulus(prime);
    for (int i = 0; i < update.count(); i++) {
      long number = Hidden.numberAt(packed, i, bits);
      sum[drawn == null ? i : drawn[i]] += sign * modulus.reduce(size * number);
    }
  }

  /** Each packed number times the factor, as a remainder with the factor's sign. */
  @Internal
  public long[] multiples(Bytes packed, int count, long factor) {
    long[] numbers = Hidden.unpack(packed, count, bits);
    Modulus modulus = new Modulus(prime);
    long sign = Long.signum(factor);
    for (int i = 0; i < count; i++) {
      numbers[i] = sign * modulus.reduce(sign * factor * numbers[i]);
    }
    return numbers;
  }

  /** The number nearest to 0 that each of the first sums stands for. */
  @Internal
  public long[] centered(long[] sums, int count) {
    Modulus modulus = new Modulus(prime);
    long[] centered = new long[count];
    for (int i = 0; i < count; i++) {
      centered[i] = modulus.reduce(sums[i] + prime / 2) - prime / 2;
    }
    return centered;
  }

  /**
   * Turns what was added into the sums of the clients' whole numbers.
   *
   * @return false if one is greater than honest ones can be: a mask was wrong
   */
  public boolean centre(long[] sum) {
    System.arraycopy(centered(sum, sum.length), 0, sum, 0, sum.length);
    return Arrays.stream(sum).allMatch(number -> Math.abs(number) <= prime / HEADROOM);
  }
}
