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
  private static final long LARGE = 80_000_000;
  private static final String LEDGER =
      "{\"received\":0,\"folded\":0,\"late\":0,\"surplus\":0,\"duplicate\":0,\"rejected\":0,\"expired\":0,\"open\":0}";

  @TempDir private Path folder;
  private final List<Run> runs = new ArrayList<>();

  @Test
  void theNewestRateOfTheSlowestSiteCounts() throws IOException {
    store(report("east", 100, "\"anabranch.download-rate\":1000"));
    store(report("east", 100, "\"anabranch.download-rate\":9000,\"anabranch.upload-rate\":5000"));
    store(report("north", 100, "\"anabranch.download-rate\":10"));
    store(report("east", 100, ""));

    assertThat(LinkRates.slowest(SITES, runs)).hasValue(5000);
  }

  @Test
  void linksAreFastOnlyOnceEverySiteHasShownIt() throws IOException {
    store(report("east", LARGE, "") + report("west", 100, ""));
    assertThat(LinkRates.slowest(SITES, runs)).isEmpty();

    store(report("west", LARGE, ""));
    assertThat(LinkRates.slowest(SITES, runs)).hasValue(LARGE / 2.0);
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

  /** All updates of the round have arrived within two seconds. */
  private static String report(String site, long bytes, String metrics) {
    return """
    {"federation":"f","incarnation":1,"round":1,"stage":1,"outcome":"COMPLETED","modelVersion":1,\
    "note":"","cohort":{"eligible":2,"quorum":2,"clientIds":["east","west"],"answering":0},\
    "timing":{"openedAt":"2027-01-01T08:00:00.000Z","firstUpdateAt":"2027-01-01T08:00:10.000Z",\
    "closedAt":"2027-01-01T08:00:12.000Z"},"metrics":{},\
    "traffic":{"recordBytes":1,"payloadBytes":1,"denseBytes":1},\
    "contributions":[{"clientId":"%s","staleness":0,"weight":1,"scale":1,"bufferScale":1,\
    "trainedBlocks":[],"payloadBytes":%d,"metrics":{%s}}],"ledger":%4$s,"total":%4$s}
    """
        .formatted(site, bytes, metrics, LEDGER);
  }
}
