// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import static anabranch.protocol.privacy.MetricSum.MAX_NAMES;
import static anabranch.protocol.privacy.MetricSum.WORDS;
import static anabranch.protocol.privacy.MetricSum.WORD_BITS;

import anabranch.protocol.Internal;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.message.MaskedMetric;
import anabranch.protocol.message.MaskedMetrics;
import anabranch.protocol.message.PooledCount;
import anabranch.protocol.model.Digest;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.IntStream;

/**
 * Opens the sums of metrics that sites have masked among themselves.
 *
 * <p>A site does not know which metrics the others have. All sites therefore send a table of the
 * same size, in whose sum their masks cancel, and the sum of each metric follows from that. Each
 * value also has a pad, whose key can be computed only with the tokens of two other sites that have
 * the same metric. See "Masked metrics" in {@code docs/protocol.md}.
 */
@Internal
public final class MetricsBetweenSites {

  /** A site shares its keys with those at most this far from it in the ring of the cohort. */
  private static final int REACH = 16;

  private static final BigInteger FIELD = BigInteger.ONE.shiftLeft(127).subtract(BigInteger.ONE);
  private static final int ELEMENT_BYTES = 16;
  private static final int TABLE_WORDS = WORDS.size() * MAX_NAMES;

  /** Where all sites that send a value openly have their share, so that they count as one. */
  private static final int COMMON_POINT = 1;

  private final List<MaskedMetrics> sites;

  private MetricsBetweenSites(List<MaskedMetrics> sites) {
    this.sites = sites;
  }

  /**
   * Returns the sums that can be opened, by name.
   *
   * @param sites what each site of the cohort has sent, in the order of their ids
   */
  public static Map<String, MetricSum> open(List<MaskedMetrics> sites) {
    List<String> names =
        MetricSum.names(sites).stream().filter(name -> !name.equals(PooledCount.ROWS)).toList();
    long[] points = names.stream().mapToLong(MetricsBetweenSites::pointOf).toArray();
    Map<String, MetricSum> sums = new TreeMap<>();
    rows(sites).ifPresent(sum -> sums.put(PooledCount.ROWS, sum));
    if (names.size() > MAX_NAMES
        || Arrays.stream(points).distinct().count() < points.length
        || sites.stream()
            .anyMatch(
                site -> site.table().length() != Hidden.packedBytes(TABLE_WORDS, WORD_BITS))) {
      return sums;
    }
    long[] table = new long[TABLE_WORDS];
    for (MaskedMetrics site : sites) {
      long[] words = Hidden.unpack(site.table(), TABLE_WORDS, WORD_BITS);
      Arrays.setAll(table, i -> table[i] + words[i]);
    }
    for (String name : names) {
      long[] padded = new long[WORDS.size()];
      Arrays.setAll(padded, word -> solve(table, word, points, pointOf(name)));
      new MetricsBetweenSites(sites)
          .withoutPads(name, padded)
          .ifPresent(sum -> sums.put(name, sum));
    }
    return sums;
  }

  /** All sites have this metric, so its masks cancel without the table, which may be too small. */
  private static Optional<MetricSum> rows(List<MaskedMetrics> sites) {
    List<MaskedMetric> entries = MetricSum.valuesOf(sites, PooledCount.ROWS).toList();
    long[] residues = new long[WORDS.size()];
    for (MaskedMetric entry : entries) {
      long[] words = Hidden.unpack(entry.content(), residues.length, WORD_BITS);
      Arrays.setAll(residues, word -> residues[word] + words[word]);
    }
    return entries.isEmpty() ? Optional.empty() : MetricSum.of(residues, sites, PooledCount.ROWS);
  }

  private static long pointOf(String name) {
    byte[] text = name.getBytes(StandardCharsets.UTF_8);
    return ByteBuffer.wrap(Digest.ofContent(text, 0, text.length).toBytes()).getInt() >>> 2;
  }

  /** Row k is the sum of y · point^k over all metrics. Eliminating the others leaves one's y. */
  private static long solve(long[] table, int word, long[] points, long own) {
    Masks masks = WORDS.get(word);
    long prime = masks.prime();
    long[] rows =
        IntStream.range(0, points.length)
            .mapToLong(k -> table[word * MAX_NAMES + k] % prime)
            .toArray();
    long factor = 1;
    for (long other : points) {
      if (other != own) {
        for (int k = 0; k + 1 < rows.length; k++) {
          rows[k] = Math.floorMod(rows[k + 1] - other * rows[k], prime);
        }
        factor = Math.floorMod(factor * (own - other), prime);
      }
    }
    return masks.quotient(rows[0], factor);
  }

  private Optional<MetricSum> withoutPads(String name, long[] residues) {
    for (int site = 0; site < sites.size(); site++) {
      if (sites.get(site).find(name).filter(MaskedMetric::hasValue).isPresent()) {
        Optional<BigInteger> key = keyOf(site, name);
        if (key.isEmpty()) {
          return Optional.empty();
        }
        byte[] seed = "%032x".formatted(key.get()).getBytes(StandardCharsets.US_ASCII);
        for (int word = 0; word < residues.length; word++) {
          long[] pad = new long[1];
          WORDS.get(word).mask(pad, List.of(seed), 0, MetricSum.SEGMENT);
          residues[word] -= pad[0];
        }
      }
    }
    return MetricSum.of(residues, sites, name);
  }

  /** The key is the value at 0 of a line, on which each neighbor's token uncovers one point. */
  private Optional<BigInteger> keyOf(int site, String name) {
    SortedMap<Integer, BigInteger> line = new TreeMap<>();
    for (int other : neighbors(site)) {
      sites
          .get(other)
          .find(name)
          .ifPresent(issuer -> {
            MaskedMetric own = sites.get(site).find(name).orElseThrow();
            BigInteger covered = element(own, site, other, issuer.hasValue() ? 1 : 2);
            line.put(
                issuer.hasValue() ? other + 2 : COMMON_POINT,
                covered.subtract(element(issuer, other, site, 0)));
          });
    }
    if (line.size() < 2) {
      return Optional.empty();
    }
    BigInteger first = BigInteger.valueOf(line.firstKey());
    BigInteger last = BigInteger.valueOf(line.lastKey());
    return Optional.of(
        line.get(line.firstKey())
            .multiply(last)
            .subtract(line.get(line.lastKey()).multiply(first))
            .multiply(last.subtract(first).modInverse(FIELD))
            .mod(FIELD));
  }

  private List<Integer> neighbors(int site) {
    return IntStream.rangeClosed(-REACH, REACH)
        .map(step -> Math.floorMod(site + step, sites.size()))
        .filter(other -> other != site)
        .distinct()
        .sorted()
        .boxed()
        .toList();
  }

  /**
   * One of the elements that a site's entry has for a neighbor: its token, and after it the two
   * shares if it has a value. Missing bytes count as 0, which gives a wrong key and so no sum.
   */
  private BigInteger element(MaskedMetric entry, int site, int neighbor, int number) {
    int from =
        ELEMENT_BYTES * (neighbors(site).indexOf(neighbor) * (entry.hasValue() ? 3 : 1) + number);
    return from + ELEMENT_BYTES > entry.content().length()
        ? BigInteger.ZERO
        : new BigInteger(
            1, entry.content().array(), entry.content().offset() + from, ELEMENT_BYTES);
  }
}
