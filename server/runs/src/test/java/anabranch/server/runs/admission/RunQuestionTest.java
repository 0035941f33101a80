// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.admission;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.TestRuns;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RunQuestionTest {
  private static final String STATISTICS = "{\"format\": 1, \"columns\": [{\"mean\": 61.25}]}";

  @TempDir Path folder;

  private Run store(int id, String task, String input, Map<String, Object> more)
      throws IOException {
    Map<String, Object> fields = new HashMap<>();
    fields.putAll(
        Map.of("task", task, "input", TestRuns.sha256(input), "code", TestRuns.sha256("")));
    fields.putAll(more);
    Run run = TestRuns.store(new RunStore(folder), id, List.of("north"), fields);
    Files.writeString(run.input(), input);
    return run;
  }

  private JsonNode asked(Run run) throws IOException {
    return RunQuestion.of(run, new RunSources(new RunStore(folder)));
  }

  private JsonNode analysis(Map<String, Object> input) throws IOException {
    return asked(store(1, "analysis", Documents.encode(input), Map.of("app", "harmless")));
  }

  @Test
  void columnsAreThoseThatSitesRead() throws IOException {
    JsonNode asked =
        analysis(Map.of("kind", "glm", "outcome", " a:b ", "features", "age : hiv", "offset", "t"));

    assertThat(asked.get("columns")).hasToString("[\"a:b\",\"age\",\"hiv\",\"t\"]");
    assertThat(asked.get("datasets")).hasToString("[\"train\"]");
    assertThat(asked.toString()).doesNotContain("harmless", "abridged");
  }

  @Test
  void columnsIncludeThoseBehindCriteriaAndDerivedColumns() throws IOException {
    JsonNode asked =
        analysis(
            Map.of(
                "terms", List.of("band"),
                "weights", "w",
                "where", Map.of("hiv", Map.of("in", List.of("yes"))),
                "derive", Map.of("band", Map.of("cut", "age", "at", List.of(50)))));

    assertThat(asked.get("columns")).hasToString("[\"w\",\"hiv\",\"age\"]");
    assertThat(asked.at("/model/where/hiv/in/0").asText()).isEqualTo("yes");
  }

  @Test
  void columnsIncludeThoseOfAPropensityModel() throws IOException {
    Map<String, Object> model =
        Map.of("treatment", "t", "terms", List.of("age:hiv"), "estimand", "ate");
    JsonNode asked = analysis(Map.of("outcome", "y", "weights", Map.of("propensity", model)));

    assertThat(asked.get("columns")).hasToString("[\"y\",\"t\",\"age\",\"hiv\"]");
  }

  @Test
  void studyHasTheColumnsOfAllItsAnalyses() throws IOException {
    String input =
        """
        {"format": 1, "kind": "study", "analyses": [
          {"name": "main", "task": "analysis", "input": {"outcome": "died", "terms": ["age"]}},
          {"name": "labs", "task": "statistics",
           "input": {"dataset": "labs", "columns": [{"name": "age"}], "where": {"hiv": {}}}},
          {"name": "check", "task": "evaluation", "input": {"model": "main", "dataset": "test"}}]}
        """;
    JsonNode asked = asked(store(1, "analysis", input, Map.of()));

    assertThat(asked.get("columns")).hasToString("[\"died\",\"age\",\"hiv\"]");
    assertThat(asked.get("datasets")).hasToString("[\"train\",\"labs\",\"test\"]");
    assertThat(asked.at("/analyses/main/model/outcome").asText()).isEqualTo("died");
    assertThat(asked.at("/analyses/check/from").asText()).isEqualTo("main");
  }

  @Test
  void longModelIsAbridgedAndKeepsItsColumns() throws IOException {
    List<String> terms = IntStream.range(0, 999).mapToObj(index -> "column " + index).toList();
    JsonNode asked =
        analysis(
            Map.of(
                "kind",
                "cox",
                "time",
                "days",
                "terms",
                terms,
                "times",
                IntStream.range(0, 20_000).toArray(),
                "categories",
                Map.of("\u0001".repeat(9_000), List.of("😀".repeat(50_000)))));

    assertThat(asked.toString().getBytes(UTF_8).length).isLessThan(50_000);
    assertThat(asked.get("abridged").asBoolean()).isTrue();
    assertThat(asked.get("columns")).hasSize(1000);
    assertThat(asked.at("/model/terms")).hasSize(999);
    assertThat(asked.at("/model/kind").asText()).isEqualTo("cox");
  }

  @Test
  void statisticsAreTracedByTheirContentAndNotCopied() throws IOException {
    String query = "{\"format\":1,\"dataset\":\"icu\",\"columns\":[{\"name\":\"age\",\"bins\":9}]}";
    Files.writeString(store(1, "statistics", query, Map.of()).result(), "{}\n");
    Run source = store(2, "statistics", query, Map.of());
    Files.writeString(source.result(), STATISTICS + "\n");
    Map<String, Object> claims =
        Map.of(
            "code", TestRuns.sha256("code"),
            "origin", Map.of("submitter", "alice", "statistics", 1),
            "effective",
                Map.of("protection.kind", "masked", "noise.by", "clients", "noise.clip", "2"));
    JsonNode asked = asked(store(3, "training", STATISTICS, claims));

    assertThat(asked(source).get("columns")).hasToString("[\"age\"]");
    assertThat(asked(source).at("/query/0/bins").asInt()).isEqualTo(9);
    assertThat(asked.get("statistics").asInt()).isEqualTo(2);
    assertThat(asked.get("code").asText()).isEqualTo(TestRuns.sha256("code"));
    assertThat(asked.get("protection").asText()).isEqualTo("masked");
    assertThat(asked.get("noise")).hasToString("{\"by\":\"clients\",\"clip\":\"2\"}");
    assertThat(asked.toString()).doesNotContain("61.25", "unverified");
    assertThat(asked(store(4, "evaluation", STATISTICS + " ", claims)).toString())
        .contains("unverifiedStatistics")
        .doesNotContain("61.25");
  }

  @Test
  void inputThatOnlySitesCouldReadIsRefused() throws IOException {
    String input = "{\"format\": 1, \"kind\": \"glm\", \"offset\": NaN, \"offset\": null}";
    Run run = store(1, "analysis", input, Map.of());

    assertThatIOException()
        .isThrownBy(() -> RunQuestion.requireReadable(run.definition(), input.getBytes(UTF_8)));
    assertThat(asked(run).has("unreadableInput")).isTrue();
  }
}
