// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.watch.RunArchive;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class SuspensionsTest {
  private final Instant start = Instant.now();
  private final List<Run> runs = new ArrayList<>();
  private final List<String> warnings = new ArrayList<>();

  /** Without a version, the run has never started. */
  private RunStatus suspend(Long version) {
    RunStatus status = new RunStatus();
    status.suspend("a site has failed");
    status.state = status.outcome;
    status.result = version == null ? null : new RunArchive.Result(version, "", null);
    RunDefinition definition =
        new RunDefinition(
            runs.size() + 1,
            "",
            "",
            null,
            null,
            "",
            "",
            List.of(),
            List.of(),
            List.of(),
            Map.of(),
            Map.of(),
            null,
            "",
            null,
            null);
    runs.add(new Run(Path.of("unused"), definition, status));
    return status;
  }

  private void enforceOnDay(int day) {
    Suspensions.enforce(
        runs, start.plus(Duration.ofDays(day)).plusSeconds(60L * day), warnings::add);
  }

  @Test
  void runIsGivenUpAfterThirtyDaysAndAWarning() {
    RunStatus status = suspend(3L);
    enforceOnDay(22);
    assertThat(warnings).isEmpty();
    enforceOnDay(23);
    enforceOnDay(29);
    assertThat(warnings).singleElement().asString().contains("run 1 loses its checkpoint at");
    assertThat(Suspensions.warnings(runs)).isEqualTo(warnings);
    assertThat(status.isSuspended()).isTrue();
    enforceOnDay(30);
    assertThat(status.isSuspended()).isFalse();
    assertThat(status.state).isEqualTo(RunStatus.State.FAILED);
    assertThat(status.reason).contains("a site has failed", "not resumed in time");
  }

  @Test
  void serverThatWasStoppedStillGivesAWeeksNotice() {
    RunStatus status = suspend(3L);
    enforceOnDay(400);
    enforceOnDay(406);
    assertThat(status.isSuspended()).isTrue();
    enforceOnDay(407);
    assertThat(status.isSuspended()).isFalse();
  }

  @Test
  void runWithTheFewestRoundsGivesWayAfterAWarning() {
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
}
