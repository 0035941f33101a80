// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.store.Phase;
import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.TestRuns;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SuspensionsTest {
  @TempDir Path folder;
  private final Instant start = Instant.now();
  private final List<Run> runs = new ArrayList<>();
  private final List<String> warnings = new ArrayList<>();

  /** Without a version, the run has never started. */
  private void suspend(Reason.Code why, Long version) throws IOException {
    Run run = TestRuns.store(new RunStore(folder), runs.size() + 1, List.of("north"), Map.of());
    runs.add(TestRuns.suspended(run, why, version));
  }

  private void suspend(Long version) throws IOException {
    suspend(Reason.Code.SITES_LOST, version);
  }

  private RunStatus first() {
    return runs.get(0).status();
  }

  private void enforceOnDay(int day) {
    Instant now = start.plus(Duration.ofDays(day)).plusSeconds(60L * day);
    Suspensions.enforce(
        List.copyOf(runs),
        now,
        (run, event) -> runs.set(run.id() - 1, runs.get(run.id() - 1).after(event, now)),
        warnings::add);
  }

  @Test
  void runIsGivenUpAfterThirtyDaysAndAWarning() throws IOException {
    suspend(3L);
    enforceOnDay(22);
    assertThat(warnings).isEmpty();
    enforceOnDay(23);
    enforceOnDay(29);
    assertThat(warnings).singleElement().asString().contains("run 1 loses its checkpoint at");
    assertThat(Suspensions.warnings(runs)).isEqualTo(warnings);
    assertThat(first().phase()).isEqualTo(Phase.SUSPENDED);
    enforceOnDay(30);
    assertThat(first().phase()).isEqualTo(Phase.FAILED);
    assertThat(first().state()).isEqualTo(RunStatus.State.FAILED);
    assertThat(first().reason().text()).contains("a site has failed", "not resumed in time");
  }

  @Test
  void serverThatWasStoppedStillGivesAWeeksNotice() throws IOException {
    suspend(3L);
    enforceOnDay(400);
    enforceOnDay(406);
    assertThat(first().isSuspended()).isTrue();
    enforceOnDay(407);
    assertThat(first().isSuspended()).isFalse();
  }

  @Test
  void runWithTheFewestRoundsGivesWayAfterAWarning() throws IOException {
    for (int i = 0; i < 30; i++) {
      suspend(null);
    }
    for (int i = 0; i < 20; i++) {
      assertThat(Suspensions.warnings(runs)).hasSize(i < 15 ? 0 : 1);
      suspend(i == 4 ? 1L : 50L);
    }
    enforceOnDay(0);
    assertThat(runs).allMatch(run -> run.status().isSuspended());
    assertThat(Suspensions.warnings(runs)).singleElement().asString().contains("now run 35");

    suspend(2L);
    enforceOnDay(0);
    assertThat(runs)
        .filteredOn(run -> !run.status().isSuspended())
        .extracting(Run::id)
        .containsExactly(35);
  }

  @Test
  void runsThatAreRefusedAtOnceDisplaceOnlyEachOtherAndCauseNoWarning() throws IOException {
    suspend(0L);
    suspend(Reason.Code.REFUSED, 40L);
    for (int i = 0; i < 22; i++) {
      suspend(Reason.Code.REFUSED, 0L);
    }
    enforceOnDay(0);

    assertThat(runs)
        .filteredOn(run -> !run.status().isSuspended())
        .extracting(run -> run.id() + " " + run.status().phase())
        .containsExactly("3 refused", "4 refused");
    assertThat(warnings).isEmpty();
    assertThat(Suspensions.warnings(runs)).isEmpty();
  }
}
