// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.Internal;
import anabranch.protocol.message.MaskedMetric;
import anabranch.protocol.message.MaskedMetrics;
import anabranch.protocol.message.PooledCount;
import anabranch.protocol.privacy.MetricSum;
import anabranch.protocol.privacy.MetricsBetweenSites;
import anabranch.udf.round.lifecycle.RoundView;
import anabranch.udf.round.section.StateSection;
import anabranch.udf.round.section.StoredValues;
import anabranch.udf.round.update.Submission;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** Keeps the masked metrics of the open round's updates, and opens their sums when it closes. */
@Internal
public final class MetricPooling implements StateSection {
  private static final int MAX_NAMED = 6;
  private static final long FEWEST_ROWS = 5;

  private final FeatureContext context;
  private final SecureAggregation masking;

  MetricPooling(FeatureContext context, SecureAggregation masking) {
    this.context = context;
    this.masking = masking;
  }

  /** What the complete updates of a round have masked, in the order of their clients' ids. */
  static List<MaskedMetrics> sentIn(RoundView round) {
    return round.complete().stream().map(Submission::maskedMetrics).toList();
  }

  /** The sums of a round that is closing, by name, without those that rest on too few rows. */
  public Map<String, MetricSum> sums(RoundView round) {
    Map<String, MetricSum> sums = new TreeMap<>(opened(round));
    long fewest = fewestRows(round);
    sums.remove(PooledCount.ROWS);
    sums.values().removeIf(sum -> sum.rows() < fewest || sum.weight() == 0);
    return sums;
  }

  /** The total weight of a closing round's updates, if the sites have masked their weights. */
  public Optional<Long> weight(RoundView round) {
    return Optional.ofNullable(opened(round).get(PooledCount.ROWS))
        .filter(
            sum -> sentIn(round).stream().allMatch(site -> site.find(PooledCount.ROWS).isPresent()))
        .map(MetricSum::weight)
        .filter(weight -> weight > 0);
  }

  private static long fewestRows(RoundView round) {
    return round.complete().stream()
        .mapToLong(update -> update.metrics().getOrDefault(PooledCount.MIN_ROWS, 0.0).longValue())
        .reduce(FEWEST_ROWS, Math::max);
  }

  private Map<String, MetricSum> opened(RoundView round) {
    if (!round.plan().protectionOrPlain().masksBetweenSites()) {
      return masking.metricSums(round.plan());
    }
    return round.completed() == round.cohort().size()
        ? MetricsBetweenSites.open(sentIn(round))
        : Map.of();
  }

  /** Tells which masked values are missing from a round's means; empty if none is. */
  public static String note(RoundView round, Map<String, MetricSum> sums) {
    // Clients choose the names, so only plain ones reach the operator's terminal.
    String closed =
        sentIn(round).stream()
            .flatMap(site -> site.entries().stream())
            .filter(entry -> entry.hasValue() && !sums.containsKey(entry.name()))
            .map(MaskedMetric::name)
            .filter(name -> !name.equals(PooledCount.ROWS))
            .map(name -> name.matches("[\\w./-]+") ? name : "other metrics")
            .distinct()
            .sorted()
            .limit(MAX_NAMED)
            .collect(Collectors.joining(", "));
    return closed.isEmpty()
        ? ""
        : "the masked values of %s, which rest on too few sites or on fewer than %d rows, are in no mean"
            .formatted(closed, fewestRows(round));
  }

  @Override
  public String name() {
    return "masked-metrics";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    for (Map.Entry<String, Submission> update : submissions().entrySet()) {
      if (!update.getValue().maskedMetrics().equals(MaskedMetrics.NONE)) {
        out.writeUTF(update.getKey());
        StoredValues.writeNullable(MaskedMetrics.class, update.getValue().maskedMetrics(), out);
      }
    }
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    while (in.available() > 0) {
      submissions()
          .get(in.readUTF())
          .addMaskedMetrics(StoredValues.readNullable(MaskedMetrics.class, in));
    }
  }

  private Map<String, Submission> submissions() {
    RoundView round = context.openRound().get();
    return round == null ? Map.of() : round.submissions();
  }
}
