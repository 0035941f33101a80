// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.admission;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.TestRuns;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LinkRatesTest {
  private static final List<String> SITES = List.of("east", "west");
  private static final String LEDGER =
      "{\"received\":0,\"folded\":0,\"late\":0,\"surplus\":0,\"duplicate\":0,\"rejected\":0,\"expired\":0,\"open\":0}";

  @TempDir private Path folder;
  private final List<Run> runs = new ArrayList<>();

  @Test
  void theNewestRateOfTheSlowestSiteCounts() throws IOException {
    store(report("east", "\"anabranch.download-rate\":1000"));
    store(report("east", "\"anabranch.download-rate\":9000,\"anabranch.upload-rate\":5000"));
    store(report("north", "\"anabranch.download-rate\":10"));
    store(report("east", ""));

    assertThat(LinkRates.slowest(SITES, runs)).hasValue(5000);
  }

  @Test
  void linksAreFastOnlyOnceEverySiteHasShownIt() throws IOException {
    store(report("east", "\"anabranch.upload-rate\":4e7") + report("west", ""));
    assertThat(LinkRates.slowest(SITES, runs)).isEmpty();

    // A site's first download may have waited for a busy server.
    store(
        report("west", "\"anabranch.download-rate\":1000")
            + report("west", "\"anabranch.upload-rate\":9e7"));
    assertThat(LinkRates.slowest(SITES, runs)).hasValue(4e7);
  }

  @Test
  void onlyALargeTransferShowsThatAFastLinkHasBecomeSlow() throws IOException {
    String fast = "\"anabranch.upload-rate\":4e7";
    String slow = report("west", "\"anabranch.download-rate\":1000");
    store(report("east", fast) + report("west", fast));

    store(slow.replace("\"denseBytes\":1", "\"denseBytes\":10"));
    assertThat(LinkRates.slowest(SITES, runs)).hasValue(4e7);

    store(slow);
    assertThat(LinkRates.slowest(SITES, runs)).hasValue(1000);
  }

  @Test
  void missingAndDamagedReportsGiveNoRate() throws IOException {
    store("{\"round\":");
    runs.add(TestRuns.store(new RunStore(folder), 2, SITES, Map.of()));

    assertThat(LinkRates.slowest(SITES, runs)).isEmpty();
  }

  private void store(String reports) throws IOException {
    runs.add(TestRuns.store(new RunStore(folder), runs.size() + 1, SITES, Map.of()));
    Files.writeString(runs.getLast().reports(), reports);
  }

  private static String report(String site, String metrics) {
    return """
    {"federation":"f","incarnation":1,"round":1,"stage":1,"outcome":"COMPLETED","modelVersion":1,\
    "note":"","cohort":{"eligible":2,"quorum":2,"clientIds":["east","west"],"answering":0},\
    "timing":{"openedAt":"2027-01-01T08:00:00.000Z","firstUpdateAt":"2027-01-01T08:00:10.000Z",\
    "closedAt":"2027-01-01T08:00:12.000Z"},"metrics":{},\
    "traffic":{"recordBytes":1,"payloadBytes":1,"denseBytes":1},\
    "contributions":[{"clientId":"%s","staleness":0,"weight":1,"scale":1,"bufferScale":1,\
    "trainedBlocks":[],"payloadBytes":1,"metrics":{%s}}],"ledger":%3$s,"total":%3$s}
    """
        .formatted(site, metrics, LEDGER);
  }
}
