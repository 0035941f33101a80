// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.admission;

import anabranch.protocol.avro.Records;
import anabranch.server.runs.audit.Abridged;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Says what a run asks of its sites, from the definition and the input that they get. It takes
 * nothing from the statistics or the fitted model that an input may hold.
 */
final class RunQuestion {
  /** Each member has its own limit, so that a long model cannot push the columns out. */
  private static final int MAX_MEMBER_BYTES = 32 << 10;

  private static final int MAX_NAME_BYTES = 1 << 10;
  private static final List<String> LONG_MEMBERS =
      List.of("sites", "sourceSites", "columns", "model", "query", "derive", "where", "analyses");

  /** Shared with the Python package. */
  private static final JsonNode DESCRIPTION = description();

  private RunQuestion() {}

  private static JsonNode description() {
    try (InputStream in = Records.class.getResourceAsStream("questions.json")) {
      return Documents.JSON.readTree(in);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Sites read JSON more leniently, and could otherwise answer what the record does not show. */
  static void requireReadable(RunDefinition run, byte[] input) throws IOException {
    if (run.asksInInput()) {
      Documents.decode("the run's input", input, JsonNode.class);
    }
  }

  static ObjectNode of(Run stored, RunSources sources) throws IOException {
    RunDefinition run = stored.definition();
    ObjectNode asked = Documents.JSON.createObjectNode().put("task", run.task());
    asked.set("sites", Documents.JSON.valueToTree(run.sites()));
    if (run.asksInInput()) {
      addInput(asked, stored);
    }
    if (run.hasApp()) {
      asked.put("app", run.app()).put("code", run.code());
    }
    addSources(asked, run, sources);
    asked.put("protection", run.effective().getOrDefault("protection.kind", "plain"));
    asked.set("noise", noiseOf(run));

    ObjectNode bounded = Documents.JSON.createObjectNode();
    for (Map.Entry<String, JsonNode> each : asked.properties()) {
      int limit = LONG_MEMBERS.contains(each.getKey()) ? MAX_MEMBER_BYTES : MAX_NAME_BYTES;
      bounded.set(each.getKey(), Abridged.json(each.getValue(), limit));
    }
    return bounded.equals(asked) ? bounded : bounded.put("abridged", true);
  }

  private static void addInput(ObjectNode asked, Run run) throws IOException {
    byte[] content = Files.notExists(run.input()) ? null : Files.readAllBytes(run.input());
    JsonNode input;
    try {
      input = Documents.decode(run.input(), content, JsonNode.class);
    } catch (IOException e) {
      // Older releases have not checked it.
      asked.put("unreadableInput", true);
      return;
    }
    if (run.definition().task().equals(RunDefinition.ANALYSIS)
        && input.path("kind").asText().equals("study")) {
      addStudy(asked, input.path("analyses"));
    } else {
      addQuestion(asked, run.definition().task(), input);
    }
  }

  /** The datasets and columns of all analyses come first, in case the rest is abridged. */
  private static void addStudy(ObjectNode asked, JsonNode entries) {
    Set<JsonNode> datasets = new LinkedHashSet<>();
    Set<JsonNode> columns = new LinkedHashSet<>();
    ObjectNode analyses = asked.objectNode();
    for (JsonNode entry : entries) {
      ObjectNode own = analyses.putObject(entry.path("name").asText());
      String task = entry.path("task").asText();
      addQuestion(own, task, entry.path("input"));
      if (task.equals(RunDefinition.EVALUATION)) {
        own.put("from", entry.at("/input/model").asText()).remove("columns");
      }
      own.path("datasets").forEach(datasets::add);
      own.path("columns").forEach(columns::add);
    }
    asked.putArray("datasets").addAll(datasets);
    asked.putArray("columns").addAll(columns);
    asked.set("analyses", analyses);
  }

  private static void addQuestion(ObjectNode asked, String task, JsonNode input) {
    // Sites strip names, and take this dataset for an analysis that names none.
    asked.putArray("datasets").add(input.path("dataset").asText("train").strip());
    Set<String> columns = new LinkedHashSet<>();
    if (task.equals(RunDefinition.STATISTICS)) {
      input.path("columns").forEach(column -> columns.add(column.path("name").asText().strip()));
      asked.set("columns", tableColumns(columns, input));
      asked.set("query", input.has("columns") ? input.get("columns") : asked.arrayNode());
      Stream.of("derive", "where")
          .filter(input::has)
          .forEach(key -> asked.set(key, input.get(key)));
    } else {
      JsonNode model = task.equals(RunDefinition.ANALYSIS) ? input : input.path("analysis");
      for (Map.Entry<String, JsonNode> key : DESCRIPTION.get("keys").properties()) {
        JsonNode form = key.getValue().get("columns");
        if (form != null) {
          JsonNode names = model.at("/" + key.getKey().replace('.', '/'));
          addColumns(columns, form.asText().equals("products"), names);
        }
      }
      asked.set("columns", tableColumns(columns, model));
      if (model instanceof ObjectNode members) {
        asked.set("model", members.without(List.of("format", "fit")));
      }
    }
  }

  /**
   * Adds the columns that the question selects by or derives from, and removes the derived ones.
   */
  private static JsonNode tableColumns(Set<String> columns, JsonNode question) {
    question.path("where").properties().forEach(each -> columns.add(each.getKey().strip()));
    JsonNode derived = question.path("derive");
    derived.forEach(each ->
        DESCRIPTION
            .get("functions")
            .forEach(key -> addColumns(columns, false, each.path(key.asText()))));
    derived.properties().forEach(each -> columns.remove(each.getKey().strip()));
    return Documents.JSON.valueToTree(columns);
  }

  private static void addColumns(Set<String> columns, boolean isTerm, JsonNode names) {
    if (names.isTextual()) {
      Stream.of(isTerm ? names.asText().split(":") : new String[] {names.asText()})
          .forEach(name -> columns.add(name.strip()));
    } else if (names.isArray()) {
      names.forEach(name -> addColumns(columns, isTerm, name));
    }
  }

  private static void addSources(ObjectNode asked, RunDefinition run, RunSources sources)
      throws IOException {
    if (run.from() != null) {
      asked.put("from", run.from());
    }
    if (run.hasStatistics()) {
      Optional<Integer> found = sources.statisticsOf(run);
      found.or(run::statisticsRun).ifPresent(id -> asked.put("statistics", id));
      if (found.isEmpty()) {
        asked.put("unverifiedStatistics", true);
      }
    }
    if (run.lineage() != null) {
      asked.set("sourceSites", Documents.JSON.valueToTree(run.lineage().sites()));
    }
    if (run.input() != null) {
      asked.put("input", run.input());
    }
  }

  private static ObjectNode noiseOf(RunDefinition run) {
    String prefix = "noise.";
    String by = run.effective().getOrDefault(prefix + "by", "none");
    ObjectNode noise = Documents.JSON.createObjectNode().put("by", by);
    new TreeMap<>(run.effective())
        .forEach((key, value) -> {
          if (key.startsWith(prefix) && !by.equals("none")) {
            noise.put(key.substring(prefix.length()), value);
          }
        });
    return noise;
  }
}
