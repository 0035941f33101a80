// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.routes;

import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunEvent;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.SiteState.Kind;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The rows of the dashboard's table of runs. It reads only the files that have changed. */
final class RunSummaries {
  private record Cached(Object stamp, Run run, ObjectNode row) {}

  private final RunStore store;
  private final ResultDecoder decoder;
  private Map<Path, Cached> cache = Map.of();

  RunSummaries(RunStore store, ResultDecoder decoder) {
    this.store = store;
    this.decoder = decoder;
  }

  /** A run's status with its definition and settings. */
  static ObjectNode full(Run run) {
    RunDefinition fixed = run.definition();
    Map<String, String> settings = new TreeMap<>(fixed.effective());
    // Every site and every round report has these, so they are no secrets.
    fixed.extra().forEach((name, value) -> settings.put("training.extra." + name, value));
    ObjectNode summary = Documents.JSON.valueToTree(run.status());
    run.status()
        .provenance()
        .forEach((site, used) -> {
          if (used.dataChanged()) {
            summary.withArray("dataChangedAt").add(site);
          }
        });
    return summary
        .put("id", run.id())
        .put("task", fixed.task())
        .put("app", fixed.app())
        .put("code", fixed.code())
        .put("from", fixed.from())
        .put("submitter", fixed.submitter())
        .put("statistics", fixed.origin() == null ? null : fixed.origin().statistics())
        .put("encodingChoice", fixed.origin() == null ? null : fixed.origin().encoding())
        .put("submittedAt", fixed.submittedAt())
        .putPOJO("settings", settings);
  }

  /** Adds what a list shows of a decoded result. */
  static ObjectNode withResult(Run run) {
    if (run.trains() || Files.notExists(run.result())) {
      return full(run);
    }
    JsonNode result;
    try {
      result = Documents.read(run.result(), JsonNode.class);
    } catch (IOException e) {
      return full(run)
          .put("resultError", "the run's %s cannot be read".formatted(Run.RESULT))
          .put("resultRemedy", "The operator can delete that file to have it decoded again.");
    }
    if (result.hasNonNull("error")) {
      RunEvent decoded = new RunEvent.ErrorDecoded(result.get("error").asText());
      return full(run.after(decoded, Instant.now()));
    }
    ObjectNode summary = full(run);
    if (result.path("auc").isNumber()) {
      summary.set("pooledAuc", result.get("auc"));
    }
    if (result.hasNonNull("title")) {
      summary.set("resultTitle", result.get("title"));
    }
    return summary;
  }

  /** Returns the rows by id. A damaged run has none. */
  synchronized List<JsonNode> all(Predicate<Run> shown) throws IOException {
    Map<Path, Cached> next = new HashMap<>();
    List<JsonNode> rows = new ArrayList<>();
    try (Stream<Path> entries = Files.list(store.folder())) {
      for (Path folder :
          entries.filter(each -> each.getFileName().toString().matches("\\d+")).toList()) {
        try {
          Cached run = read(folder);
          next.put(folder, run);
          if (shown.test(run.run())) {
            rows.add(run.row());
          }
        } catch (IOException e) {
          // It is being deleted, or the manager has warned of it at its start.
          continue;
        }
      }
    }
    cache = next;
    rows.sort(Comparator.comparingInt(row -> row.path("id").asInt()));
    return rows;
  }

  private Cached read(Path folder) throws IOException {
    BasicFileAttributes status =
        Files.readAttributes(folder.resolve(Run.STATUS), BasicFileAttributes.class);
    boolean hasResult = Files.exists(folder.resolve(Run.RESULT));
    Object stamp =
        Arrays.asList(status.fileKey(), status.lastModifiedTime(), status.size(), hasResult);
    Cached known = cache.get(folder);
    if (known != null && known.stamp().equals(stamp)) {
      return known;
    }
    Run run = Run.read(folder);
    ObjectNode row =
        withResult(run).remove(List.of("settings", "flink", "downloadedBytes", "provenance"));
    // Hundreds of sites in each of a thousand runs would be sent with every poll.
    row.putPOJO(
        "sites",
        run.status().sites().entrySet().stream()
            .filter(
                site -> !site.getValue().is(Kind.RUNNING, Kind.FINISHED, Kind.STOPPED, Kind.READY))
            .collect(Collectors.toMap(Map.Entry::getKey, Map.Entry::getValue)));
    if (!hasResult && run.definition().task().equals(RunDefinition.ANALYSIS)) {
      // The list shows its title, and older releases let a failed fit finish.
      decoder.prepare(run);
    }
    row.putIfAbsent("version", row.nullNode());
    row.putIfAbsent("score", row.nullNode());
    return new Cached(stamp, run, row);
  }
}
