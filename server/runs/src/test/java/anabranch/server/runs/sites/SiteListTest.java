// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import anabranch.server.runs.sites.SiteList.Row;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunEvent;
import anabranch.server.runs.store.SiteState;
import anabranch.server.runs.store.TestRuns;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SiteListTest {
  private static final Path RUN = Path.of("../../python/tests/fixtures/runs-1/run-store/10");
  private static final Instant START = Instant.parse("2027-01-01T00:00:00Z");
  private static final String OF_0_3 =
      "{\"format\": 1, \"key\": \"\", \"maxRuns\": 1, \"runs\": {}}";
  private static final String CURRENT =
      "{\"format\": 1, \"runs\": {}, \"release\": \"0.4.0\\u001b\", \"heartbeatSeconds\": 20, \"later\": 1}";

  @TempDir Path folder;

  private final Map<String, SiteList.Heard> heard = new HashMap<>();

  private void hear(String site, String report) throws IOException {
    heard.put(
        site,
        new SiteList.Heard(
            Documents.decode(site, report.getBytes(UTF_8), Outbox.class), START, false));
  }

  /** Each call opens the stored list again, as a restarted server does. */
  private List<Row> rowsAfter(int seconds, List<Run> runs, String... enrolled) throws IOException {
    SiteList list = new SiteList(folder.resolve(SiteList.FILE));
    list.noteErrors(runs, START.plusSeconds(seconds));
    list.update(
        List.of(enrolled),
        site -> Optional.ofNullable(heard.get(site)),
        runs,
        START.plusSeconds(seconds));
    return list.rows();
  }

  @Test
  void silenceMeansOfflineOnlyForASiteThatSendsHeartbeats() throws IOException {
    hear("new", CURRENT);
    hear("old", OF_0_3);

    assertThat(rowsAfter(30, List.of(), "invited", "new", "old"))
        .extracting(Row::name, Row::state, Row::release)
        .containsExactly(
            tuple("invited", "never connected", null),
            tuple("new", "online", "0.4.0 "),
            tuple("old", "online", "0.3"));
    assertThat(rowsAfter(90, List.of(), "new", "old"))
        .extracting(Row::state)
        .containsExactly("revoked", "offline", "unknown");
  }

  @Test
  void outdatedStudiesOutliveTheReportAndAreHiddenWithTheirRuns() throws IOException {
    hear("north", "{\"format\": 1, \"outdated\": [\"3-0123abcd\", \"x\", \"4-0123abcd\"]}");
    rowsAfter(1, List.of(), "north");
    heard.clear();

    Row row = rowsAfter(2, List.of(), "north").getFirst();
    assertThat(row.outdated()).containsExactly("3-0123abcd", "4-0123abcd");
    assertThat(row.within(Set.of(4)).outdated()).containsExactly("4-0123abcd");
  }

  @Test
  void lastSeenOutlivesTheReport() throws IOException {
    hear("north", CURRENT);
    rowsAfter(1, List.of(), "north");
    heard.clear();

    assertThat(rowsAfter(1_000_000, List.of(), "north"))
        .extracting(Row::state, Row::lastSeen)
        .containsExactly(tuple("offline", START.toString()));
  }

  /** Releases 0.3 and 0.4 report no codes, and later ones may reword their messages. */
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void errorKeepsItsTimeAndOutlivesItsRun(boolean hasCodes) throws IOException {
    Map<String, SiteState> states =
        Map.of(
            "a",
            SiteState.of(SiteState.Kind.FAILED, "ZeroDivisionError"),
            "b",
            hasCodes
                ? new SiteState("running", "a full disk", null, "setback")
                : SiteState.of(SiteState.Kind.RUNNING, "restarting after: a full disk"),
            "c",
            hasCodes
                ? new SiteState("waiting", "in other words", null, "code-approval")
                : SiteState.of(SiteState.Kind.WAITING, "the code awaits approval"));
    Run run = TestRuns.after(Run.read(RUN), new RunEvent.SitesSeen(states, Set.of()));

    assertThat(rowsAfter(0, List.of(run), "a", "b", "c").get(2).awaitingApproval())
        .containsExactly(new SiteList.Request(10, run.definition().app(), run.definition().code()));
    rowsAfter(60, List.of(run), "a", "b", "c");
    List<Row> rows = rowsAfter(120, List.of(), "a", "b", "c");

    assertThat(rows)
        .extracting(Row::lastError)
        .containsExactly(
            new SiteList.Fault(10, START.toString(), "ZeroDivisionError"),
            new SiteList.Fault(10, START.toString(), "a full disk"),
            null);
    assertThat(rows).allMatch(row -> row.runs().isEmpty() && row.awaitingApproval().isEmpty());
  }

  @Test
  void analysisAwaitsApprovalButKeysDoNot() throws IOException {
    Map<String, SiteState> states =
        Map.of(
            "a", new SiteState("waiting", "", null, "analysis-approval"),
            "b", new SiteState("waiting", "", null, "key-confirmation"));
    Run run = TestRuns.after(Run.read(RUN), new RunEvent.SitesSeen(states, Set.of()));

    assertThat(rowsAfter(0, List.of(run), "a", "b"))
        .extracting(row -> row.awaitingApproval().size())
        .containsExactly(1, 0);
  }
}
