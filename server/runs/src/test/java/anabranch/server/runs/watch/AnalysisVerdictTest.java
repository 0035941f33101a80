// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Phase;
import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunEvent;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.Scores;
import anabranch.server.runs.store.TestRuns;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class AnalysisVerdictTest {
  private static final String LAST = "\"anabranch.last-round\": 1";
  private static final String FAILED = LAST + ", \"anabranch.no-result\": 1";

  @TempDir Path folder;

  /**
   * @param code the empty text for an analysis without an app
   */
  private Run ending(String code) throws IOException {
    return ending("analysis", code);
  }

  private Run ending(String task, String code) throws IOException {
    Map<String, Object> fields = Map.of("task", task, "code", TestRuns.sha256(code));
    return TestRuns.after(
        TestRuns.store(new RunStore(folder), 1, List.of("east"), fields),
        new RunEvent.Enqueued(),
        new RunEvent.Started(),
        new RunEvent.Ended(RunStatus.State.FINISHED, Reason.NONE));
  }

  private static RunStatus archived(Run run, String metrics) throws IOException {
    Files.writeString(
        run.reports(),
        "{\"outcome\": \"COMPLETED\", \"modelVersion\": 1, \"metrics\": {" + metrics + "}}\n");
    Scores scores = new Scores(run);
    scores.refresh();
    String failure = AnalysisVerdict.failureOf(run, scores.hasTotals(), scores.hasError(), "");
    RunEvent event =
        new RunEvent.Archived(null, scores.tally(), scores.hasTotals(), List.of(), failure);
    return TestRuns.after(run, event).status();
  }

  @Test
  void analysisWithAResultFinishes() throws IOException {
    assertThat(archived(ending(""), LAST).phase()).isEqualTo(Phase.FINISHED);
  }

  @ParameterizedTest
  @CsvSource({"analysis, ''", "statistics, ''", "evaluation, ''", "evaluation, code"})
  void errorEndsTheRunForGoodAndItsSitesStillSeeTheEnd(String task, String code)
      throws IOException {
    Run run = ending(task, code);
    Documents.write(run.result(), Map.of("error", "dose has another unit at one site"));
    RunStatus status = archived(run, FAILED);

    assertThat(status.phase()).isEqualTo(Phase.FAILED);
    assertThat(status.reason())
        .isEqualTo(new Reason(Reason.Code.NO_RESULT, "dose has another unit at one site"));
    assertThat(status.isSuspended()).isFalse();
    assertThat(status.hasCompleted()).isTrue();
  }

  @Test
  void analysisOfAnAppFailsWithoutBeingDecoded() throws IOException {
    RunStatus status = archived(ending("code"), FAILED);

    assertThat(status.phase()).isEqualTo(Phase.FAILED);
    assertThat(status.reason().text()).contains("'anabranch run show 1'");
  }

  @Test
  void analysisThatAnOperatorHasFinishedEarlyFails() throws IOException {
    RunStatus status = archived(ending(""), "\"anabranch.last-round\": 0");

    assertThat(status.phase()).isEqualTo(Phase.FAILED);
    assertThat(status.reason().text()).contains("before its sums were complete");
  }
}
