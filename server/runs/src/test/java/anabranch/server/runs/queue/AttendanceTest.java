// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.sites.Inbox;
import anabranch.server.runs.sites.Member;
import anabranch.server.runs.sites.Offers;
import anabranch.server.runs.sites.Outbox;
import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunEvent;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.SiteState;
import anabranch.server.runs.store.TestRuns;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class AttendanceTest {
  @TempDir Path folder;

  @ParameterizedTest
  @CsvSource({
    "training, a b, false, true, true",
    "training, a, false, true, false",
    "training, a b c d, true, true, true",
    "training, a b c, true, true, false",
    "analysis, a b c d, true, false, true",
    "analysis, a b c d, true, true, false",
  })
  void leavingOutARevokedSiteIsAdvisedOnlyWhereItWorks(
      String task, String sites, boolean isMasked, boolean hasStarted, boolean isAdvised)
      throws IOException {
    List<String> openers = isMasked ? List.of("one", "two") : List.of();
    Run run =
        TestRuns.after(
            TestRuns.store(
                new RunStore(folder),
                1,
                List.of(sites.split(" ")),
                Map.of("task", task, "openers", openers)),
            new RunEvent.Enqueued(),
            new RunEvent.SitesSeen(Map.of("a", SiteState.of(SiteState.Kind.REVOKED)), Set.of()));
    run = hasStarted ? TestRuns.after(run, new RunEvent.Started()) : run;

    String remedy = new Attendance(run).loss().remedy();

    assertThat(remedy).contains("submit another run");
    assertThat(remedy.contains("--without a")).isEqualTo(isAdvised);
  }

  @ParameterizedTest
  @CsvSource({"a b c d, true", "a b c, false"})
  void runThatWaitsForAnAbsentSiteSaysSoWithItsRemedy(String sites, boolean canLeaveOut)
      throws IOException {
    Run run = storedRun(sites);
    Member neverSeen = new Member("a", true, false, false, false, false, Outbox.EMPTY);
    Map<String, SiteState> states = new HashMap<>();
    run.definition().sites().forEach(site -> states.put(site, SiteState.of(SiteState.Kind.READY)));
    states.put("a", neverSeen.stateIn(run));

    Reason reason = attendance(run, states).awaited();

    assertThat(reason.text()).isEqualTo("waiting for a (no answer yet, it has not connected)");
    assertThat(reason.remedy()).startsWith("ask a to start 'anabranch site'");
    assertThat(reason.remedy().contains("run resume 1 --without a")).isEqualTo(canLeaveOut);
  }

  @Test
  void failureNamesTheSubmitterBeforeTheSite() throws IOException {
    Run run = storedRun("a b c");
    SiteState typo = SiteState.of(SiteState.Kind.FAILED, "no column 'agee'");

    Reason ofOne = attendance(run, Map.of("b", typo)).loss();
    Reason ofAll = attendance(run, Map.of("a", typo, "b", typo, "c", typo)).loss();

    assertThat(ofOne.text()).isEqualTo("it cannot continue without b (failed, no column 'agee')");
    assertThat(ofOne.remedy()).containsSubsequence("the submitter", "ask b");
    assertThat(ofAll.remedy()).contains("same error", "the submitter").doesNotContain("ask");
  }

  /** A masked training that needs all its sites. */
  private Run storedRun(String sites) throws IOException {
    List<String> names = List.of(sites.split(" "));
    Map<String, String> effective = Map.of("cohort.min-available", String.valueOf(names.size()));
    return TestRuns.after(
        TestRuns.store(
            new RunStore(folder),
            1,
            names,
            Map.of("effective", effective, "openers", List.of("one", "two"))),
        new RunEvent.Enqueued());
  }

  private static Attendance attendance(Run run, Map<String, SiteState> states) {
    return new Attendance(TestRuns.after(run, new RunEvent.SitesSeen(states, Set.of())));
  }

  @Test
  void waitingRunNamesTheSitesThatMustConsentAndTellsThemWhy() throws IOException {
    Map<String, String> effective = Map.of("seed", "1", "cohort.min-available", "3");
    Map<String, SiteState> states =
        Map.of(
            "a", new SiteState("ready", "", null, null, List.of("c", "stranger")),
            "b", SiteState.of(SiteState.Kind.WAITING),
            "c", new SiteState("waiting", "it awaits consent", null, "consent"));
    Run run =
        TestRuns.after(
            TestRuns.store(
                new RunStore(folder), 1, List.of("a", "b", "c"), Map.of("effective", effective)),
            new RunEvent.Enqueued(),
            new RunEvent.SitesSeen(states, Set.of()));

    Inbox.Offer offer =
        Offers.of(List.of(run), states.keySet(), id -> Optional.empty(), null, any -> null)
            .get("c")
            .runs()
            .getFirst();

    assertThat(new Attendance(run).awaited().remedy()).contains("of c to", "site review");
    assertThat(offer.sites()).containsExactly("a", "b", "c");
    assertThat(offer.exposed()).containsExactly("c");
  }
}
