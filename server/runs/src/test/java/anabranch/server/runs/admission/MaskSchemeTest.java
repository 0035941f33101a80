// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.admission;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.TestRuns;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class MaskSchemeTest {
  @TempDir Path folder;

  @Test
  void siteCannotBeLeftOutOfAnExactSumThatHasBegun() throws IOException {
    Run run = stored("statistics", true);

    assertThatThrownBy(() -> MaskScheme.requireNoOpenSum(run, () -> false))
        .hasMessageContaining("has begun a sum of all its sites");
  }

  @Test
  void siteCannotBeLeftOutOfAnOpenRoundWhileTheRunHasNoJob() throws IOException {
    Run run = stored("statistics", false);

    assertThatThrownBy(() -> MaskScheme.requireNoOpenSum(run, () -> true))
        .hasMessageContaining("has begun a sum of all its sites");
  }

  @Test
  void siteCannotBeLeftOutAfterARoundThatOthersMayHaveAnswered() throws IOException {
    Run run = stored("statistics", false);
    Files.writeString(run.reports(), "{\"outcome\":\"NO_ELIGIBLE_CLIENTS\"}\n");
    MaskScheme.requireNoOpenSum(run, () -> false);
    Files.writeString(run.reports(), "{\"outcome\":\"QUORUM_MISSED\"}\n");

    assertThatThrownBy(() -> MaskScheme.requireNoOpenSum(run, () -> false))
        .hasMessageContaining("has begun a sum of all its sites");
  }

  @Test
  void siteCanBeLeftOutBeforeTheFirstSum() throws IOException {
    Run run = stored("statistics", false);

    assertThatCode(() -> MaskScheme.requireNoOpenSum(run, () -> false)).doesNotThrowAnyException();
  }

  @Test
  void siteCanBeLeftOutOfATraining() throws IOException {
    Run run = stored("training", true);

    assertThatCode(() -> MaskScheme.requireNoOpenSum(run, () -> false)).doesNotThrowAnyException();
  }

  @ParameterizedTest
  @ValueSource(strings = {"analysis", "statistics", "evaluation"})
  void siteCannotBeLeftOutOfAQuestionWithSumsEvenWithoutMasks(String task) throws Exception {
    Run run =
        TestRuns.store(new RunStore(folder), 1, List.of("a", "b", "c", "d"), Map.of("task", task));
    Files.writeString(run.reports(), "{\"outcome\":\"COMPLETED\"}\n");
    RunSettings settings = new RunSettings(TestRuns.SERVER, null);

    assertThatThrownBy(() -> RunAdmission.requireViableWithout(run, List.of("d"), settings, null))
        .hasMessageContaining("has sums of all its sites");
  }

  private Run stored(String task, boolean hasSum) throws IOException {
    Map<String, String> masks =
        Map.of("protection.kind", "masked", "protection.scheme", "between-sites");
    Run run =
        TestRuns.store(
            new RunStore(folder),
            1,
            List.of("a", "b", "c", "d"),
            Map.of("task", task, "settings", masks, "effective", masks));
    if (hasSum) {
      Files.writeString(run.reports(), "{\"outcome\":\"COMPLETED\"}\n");
    }
    return run;
  }
}
