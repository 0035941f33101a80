// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.Internal;
import anabranch.protocol.message.PooledCount;
import anabranch.protocol.message.RoundOutcome;
import anabranch.udf.round.lifecycle.RoundView;
import anabranch.udf.round.section.StateSection;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.Collection;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/**
 * Knows the total rows of a cohort whose sites hide their own.
 *
 * <p>Sites divide their weights by that total before they mask an update, so that the precision
 * does not depend on their sizes. A cohort is therefore counted before it first trains.
 */
@Internal
public final class CountPooling implements RoundFeature, StateSection {
  private final MetricPooling metrics;
  private final Set<String> cohort = new TreeSet<>();
  private long total = PooledCount.UNKNOWN;

  CountPooling(MetricPooling metrics) {
    this.metrics = metrics;
  }

  /** Returns {@link PooledCount#UNKNOWN} unless these are the sites that were counted last. */
  public long totalOf(Collection<String> sites) {
    return cohort.equals(Set.copyOf(sites)) ? total : PooledCount.UNKNOWN;
  }

  /** Takes the answers to a plan that asks for the count, and returns whether they give one. */
  public boolean take(RoundView round) {
    cohort.clear();
    cohort.addAll(round.cohort());
    total = metrics.weight(round).orElse(PooledCount.UNKNOWN);
    return total != PooledCount.UNKNOWN;
  }

  @Override
  public Optional<Failure> beforeClose(RoundView round, boolean succeeding) {
    Optional<Failure> failure =
        succeeding && PooledCount.isOn(round.plan()) ? check(round) : Optional.empty();
    if (!succeeding || failure.isPresent()) {
      // A site skips the round if it has more rows than the total.
      total = PooledCount.UNKNOWN;
    }
    return failure;
  }

  private Optional<Failure> check(RoundView round) {
    Optional<Long> weight = metrics.weight(round);
    if (weight.isEmpty()) {
      return Optional.of(
          new Failure(
              RoundOutcome.NOT_OPENED,
              "the sites' masked row counts have no sum: install the server's release at all sites"));
    }
    // The sum of the changes may have left its range.
    return weight
        .filter(rows -> rows > PooledCount.total(round.plan()))
        .map(rows ->
            new Failure(
                RoundOutcome.ABANDONED,
                "the sites have more rows than before, so they are counted again"));
  }

  @Override
  public String name() {
    return "pooled-count";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeLong(total);
    out.writeInt(cohort.size());
    for (String site : cohort) {
      out.writeUTF(site);
    }
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    total = in.readLong();
    for (int left = in.readInt(); left > 0; left--) {
      cohort.add(in.readUTF());
    }
  }
}
