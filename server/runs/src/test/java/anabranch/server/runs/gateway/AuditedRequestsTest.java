// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.gateway;

import static anabranch.server.runs.gateway.AuditedServer.ALICE;
import static anabranch.server.runs.gateway.AuditedServer.BOB;
import static anabranch.server.runs.gateway.AuditedServer.VICTOR;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.store.RunStore;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** In the fixture sums-1, run 1 is a regression and run 2 its evaluation. */
class AuditedRequestsTest {
  @TempDir Path folder;
  private AuditedServer server;

  private void serve(String fixture) throws IOException {
    server = new AuditedServer(AuditedServer.copyOf(fixture, folder));
  }

  @AfterEach
  void stop() throws IOException {
    server.close();
  }

  @Test
  void eachWayToAResultHasOneEntryForEachReader() throws Exception {
    serve("sums-1");
    for (int poll = 0; poll < 3; poll++) {
      for (String name : List.of("result.json", "sums.bin", "reports.jsonl", "input.json")) {
        server.ask(VICTOR, "GET /runs/1/file/%s/%d/1".formatted(name, poll));
      }
      for (String route : List.of("1/result", "1/metrics", "1/summary", "index", "overview")) {
        assertThat(server.ask(ALICE, "GET /runs/" + route).status()).isEqualTo(200);
        server.browse(server.folderToken(), "GET /runs/" + route);
      }
    }

    assertThat(server.lines("downloaded"))
        .containsExactly(
            "victor 1 result.json",
            "victor 1 sums.bin",
            "victor 1 reports.jsonl",
            "alice 1 result.json, from the dashboard",
            "operator 1 result.json, from the dashboard",
            "alice 1 metrics, from the dashboard",
            "operator 1 metrics, from the dashboard");
  }

  @Test
  void readerOfAFittedModelInAnInputIsAReaderOfItsRun() throws Exception {
    serve("sums-1");
    server.ask(VICTOR, "GET /runs/2/file/input.json/0/999");

    assertThat(server.lines("downloaded"))
        .containsExactly("victor 2 input.json", "victor 1 the result, in input.json of run 2");
  }

  @Test
  void readerOfStatisticsInAnInputIsAReaderOfTheirRun() throws Exception {
    serve("researchers-1");
    server.ask(VICTOR, "GET /runs/2/file/input.json/0/999");

    assertThat(server.lines("downloaded"))
        .containsExactly("victor 2 input.json", "victor 1 the result, in input.json of run 2");
  }

  @Test
  void nothingIsSentUntilItsEntryIsWritten() throws Exception {
    serve("sums-1");
    server.breakRecord();
    for (String route : List.of("file/result.json/0/999", "result", "metrics")) {
      AuditedServer.Answer answer = server.ask(ALICE, "GET /runs/1/" + route);

      assertThat(answer.status()).isEqualTo(409);
      assertThat(answer.body()).contains("audit record").doesNotContain(folder.toString());
    }
    assertThat(server.ask(VICTOR, "POST /runs/1/stop").status()).isEqualTo(403);

    Files.delete(server.file);
    assertThat(server.ask(ALICE, "GET /runs/1/file/result.json/0/999").status()).isEqualTo(200);
    assertThat(server.lines("downloaded")).containsExactly("alice 1 result.json");
  }

  @Test
  void eachRefusalSaysWhoWhatAndWhy() throws Exception {
    serve("sums-1");
    server.ask(VICTOR, "POST /runs/1/delete");
    assertThat(server.ask(BOB, "GET /runs/1/result").body()).doesNotContain("hidden");
    server.ask(BOB, "GET /runs/99/result");
    server.ask(ALICE, "POST /runs/drain");
    server.ask(ALICE, "POST /runs/upload/%s/0".formatted("a".repeat(32)));
    server.ask(ALICE, "POST /runs/preview", "{}");
    server.browse(server.folderToken(), "POST /runs/99/stop");
    server.browse("wrong", "POST /runs/1/delete");

    assertThat(server.lines("refused"))
        .zipSatisfy(
            List.of(
                "victor 1 POST /runs/1/delete: victor is a viewer",
                "bob 1 GET /runs/1/result: the run is hidden from them",
                "bob 99 GET /runs/99/result: there is no run 99",
                "alice - POST /runs/drain: only the operator",
                "alice - POST /runs/upload/[hidden]/0: the submission exceeds your limit",
                "alice - POST /runs/preview: the request is damaged",
                "operator 99 POST /runs/99/stop: there is no run 99",
                "(anonymous) 1 POST /runs/1/delete: this action requires the token"),
            (line, start) -> assertThat(line).startsWith(start));
  }

  @Test
  void dashboardRecordsItsReadersAndRefusals() throws Exception {
    serve("runs-1");
    for (int poll = 0; poll < 2; poll++) {
      server.ask(VICTOR, "GET /run/8/state/" + poll);
      server.browse(server.linkToken(), "GET /run/8/state/" + poll);
      server.ask(VICTOR, "POST /run/8/model");
      server.ask(VICTOR, "POST /run/8/model/worst");
      server.browse("wrong", "GET /runs/8/metrics");
      server.browse(server.linkToken(), "GET /nothing");
    }

    assertThat(server.lines("downloaded"))
        .containsExactly(
            "victor 8 the run's page, from the dashboard",
            "operator 8 the run's page, from the dashboard",
            "victor 8 final.safetensors, from the dashboard");
    assertThat(server.lines("refused"))
        .map(line -> line.substring(0, line.indexOf(':')))
        .containsExactly(
            "victor 8 POST /run/8/model/worst",
            "(anonymous) 8 GET /runs/8/metrics",
            "operator - GET /nothing");
  }

  @Test
  void refusalsHoldNoSecrets() throws Exception {
    serve("sums-1");
    server.browse(server.linkToken(), "POST /runs/" + server.folderToken());
    server.ask(ALICE, "GET /runs?token=sesame");
    server.ask(ALICE, "GET /rule(api-token=sesame)");

    assertThat(server.entries("refused")).hasSize(3);
    assertThat(Files.readString(server.file))
        .doesNotContain(server.linkToken(), server.folderToken(), "sesame");
  }

  @Test
  void floodOfOnePersonIsBoundedAndHidesNobodyElse() throws Exception {
    serve("sums-1");
    for (int count = 0; count < 300; count++) {
      server.ask(VICTOR, "GET /%d\n%s".formatted(count, "\u001b\"😀".repeat(1000)));
      server.ask(VICTOR, "POST /runs/1/exported", "{\"format\":1,\"what\":\"" + count + "\"}");
    }
    server.ask(ALICE, "POST /runs/drain");

    assertThat(server.lines("refused")).last().asString().startsWith("alice");
    assertThat(server.lines("exported")).hasSize(100);
    assertThat(Files.size(server.file)).isLessThan(100 * 500);
  }

  @Test
  void questionOfAnOlderRunIsRecordedOnceAndOutlastsTheRun() throws Exception {
    serve("sums-1");
    server.close();
    server = new AuditedServer(server.store);
    assertThat(server.browse(server.folderToken(), "POST /runs/2/delete")).isEqualTo(200);

    assertThat(server.store.folder().resolve("2")).doesNotExist();
    assertThat(server.entries("described"))
        .map(entry -> entry.get("run").asInt())
        .containsExactly(1, 2, 3, 4);
    JsonNode asked = server.entries("described").get(1).get("asked");
    assertThat(asked.get("datasets")).hasToString("[\"test\"]");
    assertThat(asked.get("columns")).hasToString("[\"died\",\"age\",\"sex\",\"ward\"]");
    assertThat(asked.at("/model/terms")).hasToString("[\"age\",\"sex\",\"age:sex\",\"ward\"]");
    assertThat(asked.get("from").asText()).isEqualTo("1");
    assertThat(Files.readString(server.file)).doesNotContain("params", "-2.43");
  }

  @Test
  void runThatTheStartHasMissedIsDescribedBeforeItIsDeleted() throws Exception {
    RunStore store = AuditedServer.copyOf("sums-1", folder);
    Files.move(store.folder().resolve("1"), folder.resolve("away"));
    server = new AuditedServer(store);
    Files.move(folder.resolve("away"), store.folder().resolve("1"));
    server.browse(server.folderToken(), "POST /runs/1/delete");

    assertThat(server.entries("described"))
        .map(entry -> entry.get("run").asInt())
        .containsExactly(2, 3, 4, 1);
  }
}
