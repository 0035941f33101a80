// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import static anabranch.protocol.privacy.MetricSum.MAX_NAMES;
import static anabranch.protocol.privacy.MetricSum.WORDS;
import static anabranch.protocol.privacy.MetricSum.WORD_BITS;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.message.MaskedMetric;
import anabranch.protocol.message.MaskedMetrics;
import anabranch.protocol.message.MetricSenders;
import anabranch.protocol.message.PooledCount;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.IntToLongFunction;
import java.util.stream.IntStream;

/**
 * Sums metrics whose masks unmasking servers remove. Each metric has masks of its own, so the
 * servers can count its senders. See "Masked metrics" in {@code docs/protocol.md}.
 */
@Internal
public final class MetricsWithServers {

  /** A single masked value would follow from the sum and the values that are sent openly. */
  private static final int FEWEST_VALUES = 2;

  private MetricsWithServers() {}

  /**
   * Returns the metrics whose sums the job may ask for.
   *
   * @param sites what each update of the sum has, in the order of their tickets
   */
  public static List<MetricSenders> senders(List<MaskedMetrics> sites) {
    return MetricSum.names(sites).stream()
        .filter(name -> MetricSum.valuesOf(sites, name).count() >= FEWEST_VALUES)
        .map(name ->
            new MetricSenders(
                name,
                IntStream.range(0, sites.size())
                    .filter(site -> sites.get(site).find(name).isPresent())
                    .boxed()
                    .toList()))
        .filter(metric -> metric.updates().size() >= Masks.FEWEST_CONTRIBUTORS)
        // A round needs its rows, however many other metrics it has.
        .sorted(Comparator.comparing(metric -> !metric.name().equals(PooledCount.ROWS)))
        .limit(MAX_NAMES)
        .toList();
  }

  /** Whether a request has one sum for each name, of enough different updates among so many. */
  public static boolean isSound(List<MetricSenders> asked, int updates, int fewest) {
    return asked.size() <= MAX_NAMES
        && asked.stream().map(MetricSenders::name).distinct().count() == asked.size()
        && asked.stream()
            .map(MetricSenders::updates)
            .allMatch(each ->
                each.size() >= fewest
                    && each.stream().filter(at -> 0 <= at && at < updates).distinct().count()
                        == each.size());
  }

  /**
   * Returns an unmasking server's shares of the masks.
   *
   * @param seeds that it knows of each update, by set
   */
  public static MaskedMetrics shares(
      OpenerKey key, List<MetricSenders> asked, List<Map<Integer, byte[]>> seeds, long planId) {
    List<MaskedMetric> entries =
        asked.stream()
            .map(metric -> {
              List<Map<Integer, byte[]>> own =
                  metric.updates().stream()
                      .map(at -> seedsOf(metric.name(), seeds.get(at)))
                      .toList();
              long[] words =
                  WORDS.stream()
                      .mapToLong(masks -> key.share(masks, own, planId, MetricSum.SEGMENT, 1)[0])
                      .toArray();
              return new MaskedMetric(metric.name(), 0, Hidden.pack(words, WORD_BITS));
            })
            .toList();
    return new MaskedMetrics(entries, Bytes.EMPTY);
  }

  private static Map<Integer, byte[]> seedsOf(String name, Map<Integer, byte[]> ofUpdate) {
    Map<Integer, byte[]> seeds = new TreeMap<>(ofUpdate);
    seeds.replaceAll(
        (set, seed) -> KeyStream.hmac(seed, ("metric/" + name).getBytes(StandardCharsets.UTF_8)));
    return seeds;
  }

  /**
   * Returns the sums that can be opened, by name.
   *
   * @param answers of enough unmasking servers, by their numbers
   */
  public static Map<String, MetricSum> open(
      List<MaskedMetrics> sites, Map<Integer, MaskedMetrics> answers) {
    Map<String, MetricSum> sums = new TreeMap<>();
    for (MetricSenders metric : senders(sites)) {
      long[] residues = new long[WORDS.size()];
      sites.forEach(site -> add(residues, site, metric.name(), word -> 1));
      answers.forEach((server, answer) ->
          add(
              residues,
              answer,
              metric.name(),
              word -> WORDS.get(word).factor(server, answers.keySet())));
      MetricSum.of(residues, sites, metric.name()).ifPresent(sum -> sums.put(metric.name(), sum));
    }
    return sums;
  }

  private static void add(
      long[] residues, MaskedMetrics sent, String name, IntToLongFunction factor) {
    sent.find(name)
        .ifPresent(entry -> {
          long[] words = Hidden.unpack(entry.content(), residues.length, WORD_BITS);
          Arrays.setAll(
              residues,
              word ->
                  (residues[word] + factor.applyAsLong(word) * words[word])
                      % WORDS.get(word).prime());
        });
  }
}
