// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Bytes;
import anabranch.protocol.message.MaskedMetric;
import anabranch.protocol.message.MaskedMetrics;
import anabranch.protocol.message.MetricSenders;
import anabranch.protocol.message.PooledCount;
import anabranch.protocol.privacy.MetricSum;
import anabranch.protocol.privacy.MetricsBetweenSites;
import anabranch.protocol.privacy.MetricsWithServers;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Which sums the job can open. The values are in {@code test_masked_metrics.py}. */
class MaskedMetricsTest {

  private static List<MaskedMetrics> sent(String name) throws IOException {
    return new ArrayList<>(MaskedMetricVectors.read().get(name).sites());
  }

  @Test
  void aSumNeedsThreeSendersOfWhichTwoKeepTheirValues() throws IOException {
    List<MaskedMetrics> sites = sent("two consent");

    assertThat(MetricsBetweenSites.open(sites))
        .isEqualTo(
            Map.of(
                "three", new MetricSum(-1 * 0x1p-30 + 2 * 0x1p-29 + 3 * 0x1p-28, 6, 6),
                "twoAndOne", new MetricSum(1 * 0x1p80 - 3 * 0x1p79, 4, 4)));
    assertThat(MetricsWithServers.senders(sites))
        .containsExactly(
            new MetricSenders("three", List.of(0, 1, 2)),
            new MetricSenders("twoAndOne", List.of(0, 2, 4)));
  }

  @Test
  void hiddenWeightsAndRowsAreSummedWithTheValues() throws IOException {
    assertThat(MetricsBetweenSites.open(sent("hidden weights")))
        .containsEntry(PooledCount.ROWS, new MetricSum(0, 2_000_000_032L, 0))
        .containsEntry("loss", new MetricSum(-2e9 * 0x1p53, 2_000_000_032L, 2 + 30 + 4095))
        .containsEntry("equal", new MetricSum(-6, 3, 12));
  }

  @Test
  void nothingOpensWithoutEverySitesTable() throws IOException {
    List<MaskedMetrics> sites = sent("two consent");
    sites.set(3, new MaskedMetrics(sites.get(3).entries(), sites.get(4).table()));
    assertThat(MetricsBetweenSites.open(sites)).isEmpty();
    sites.set(3, MaskedMetrics.NONE);
    assertThat(MetricsBetweenSites.open(sites)).isEmpty();
  }

  @Test
  void theTokensOfAnotherMetricDoNotStandInForAThirdSite() throws IOException {
    List<MaskedMetrics> sites = sent("three sites");
    MaskedMetrics third = sites.get(2);
    for (Bytes content : List.of(third.find("loss").orElseThrow().content(), Bytes.EMPTY)) {
      List<MaskedMetric> entries = new ArrayList<>(third.entries());
      entries.add(new MaskedMetric("two", 0, content));
      sites.set(2, new MaskedMetrics(entries, third.table()));
      assertThat(MetricsBetweenSites.open(sites)).containsOnlyKeys("loss");
    }
  }
}
