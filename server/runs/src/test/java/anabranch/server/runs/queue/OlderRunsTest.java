// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Phase;
import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunEvent;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.Scores;
import anabranch.server.runs.store.TestRuns;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class OlderRunsTest {
  private static final Path FIXTURES = Path.of("../../python/tests/fixtures");

  @TempDir Path folder;

  @Test
  void storedPhasesOpenWhole() throws IOException {
    List<Run> runs = new RunStore(FIXTURES.resolve("phases-1/run-store")).all(warning -> {});

    assertThat(runs)
        .extracting(run -> run.status().phase())
        .containsExactly(Phase.FINISHED, Phase.FINISHED, Phase.REFUSED);
    assertThat(runs.get(1).definition().lineage().sites()).containsExactly("east");
    for (Run run : runs) {
      assertThat(Documents.JSON.readTree(Documents.encode(run.status())))
          .isEqualTo(Documents.read(run.folder().resolve(Run.STATUS), JsonNode.class));
      Scores scores = new Scores(run);
      scores.refresh();
      assertThat(run.status().score()).isEqualTo(scores.tally().score());
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"runs-1", "cluster-run-1"})
  void storedRunsGainAPhaseAndLoseNothing(String fixture) throws IOException {
    Path source = FIXTURES.resolve(fixture).resolve(RunStore.NAME);
    try (Stream<Path> files = Files.walk(source)) {
      for (Path file : files.skip(1).toList()) {
        Files.copy(file, folder.resolve(source.relativize(file)));
      }
    }
    RunStore store = new RunStore(folder);
    List<String> warnings = new ArrayList<>();
    OlderRuns.upgrade(store, warnings::add);

    List<Run> runs = store.all(warnings::add);
    assertThat(warnings).isEmpty();
    assertThat(runs).isNotEmpty();
    for (Run run : runs) {
      JsonNode before = Documents.read(source.resolve(run.id() + "/" + Run.STATUS), JsonNode.class);
      ObjectNode after = Documents.read(run.folder().resolve(Run.STATUS), ObjectNode.class);
      long completed = 0;
      if (Files.exists(run.reports())) {
        completed =
            Files.readAllLines(run.reports()).stream().filter(l -> l.contains("COMPLETED")).count();
      }
      assertThat(after.path("rounds").asLong(-1)).isEqualTo(completed);
      assertThat(run.status().phase()).isNotNull();
      assertThat(
              after.remove(List.of("phase", "reasonCode", "remedy", "rounds", "version", "score")))
          .isEqualTo(before);
    }
  }

  @ParameterizedTest
  @CsvSource({
    "statistics, layout, 4, true",
    "statistics, layout, 5, false",
    "analysis, version, 5, true",
    "analysis, version, 6, false"
  })
  void onlyOpenQuestionsOfEarlierReleasesAreSuspended(
      String task, String key, int number, boolean isOlder) throws IOException {
    RunStore store = new RunStore(folder);
    Run run = TestRuns.store(store, 1, List.of("a", "b"), Map.of("task", task));
    store.saveStatus(run.after(new RunEvent.Enqueued(), Instant.now()));
    Documents.write(run.input(), Map.of(key, number));
    List<String> warnings = new ArrayList<>();

    OlderRuns.upgrade(store, warnings::add);

    assertThat(warnings).isEmpty();
    assertThat(store.get(1).status().reason().code() == Reason.Code.OLDER_QUESTION)
        .isEqualTo(isOlder);
  }

  @ParameterizedTest
  @CsvSource({"round.limit, 2, true", "stop.metric, anabranch.last-round, false"})
  void anOpenEvaluationWithoutAnInputIsToldByItsSettings(String key, String value, boolean isOlder)
      throws IOException {
    RunStore store = new RunStore(folder);
    Run run =
        TestRuns.store(
            store,
            1,
            List.of("a", "b"),
            Map.of("task", "evaluation", "settings", Map.of(key, value)));
    store.saveStatus(run.after(new RunEvent.Enqueued(), Instant.now()));
    List<String> warnings = new ArrayList<>();

    OlderRuns.upgrade(store, warnings::add);

    assertThat(warnings).isEmpty();
    assertThat(store.get(1).status().reason().code() == Reason.Code.OLDER_QUESTION)
        .isEqualTo(isOlder);
  }
}
