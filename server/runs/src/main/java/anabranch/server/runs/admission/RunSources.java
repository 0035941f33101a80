// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.admission;

import anabranch.protocol.Internal;
import anabranch.protocol.model.Digest;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Lineage;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunStorage;
import anabranch.server.runs.store.RunStore;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/** Finds the runs from which a run's statistics and model come, and so its {@link Lineage}. */
@Internal
public record RunSources(RunStorage store) {

  /**
   * Returns a new run with its lineage.
   *
   * @param input the content of its {@code input.json}, or null
   * @param researcher null for the operator
   * @throws IllegalArgumentException if it names a run that is missing, or hidden from them
   */
  public RunDefinition admit(RunDefinition run, byte[] input, Researcher researcher)
      throws IOException {
    for (int id : namedBy(run)) {
      if (earlier(run, id).filter(each -> researcher == null || researcher.sees(each)).isEmpty()) {
        throw RunStore.missing(id);
      }
    }
    RunDefinition traced = run.hasSources() ? run.with(trace(run, input)) : run;
    Problems.require(
        researcher == null || researcher.sees(traced),
        "the run's statistics are not from your sites");
    return traced;
  }

  /**
   * Records the lineage of the runs of releases 0.3 and 0.4, before their sources can be deleted.
   */
  public void recordMissing(Consumer<String> warnings) throws IOException {
    // In the order of their ids, so that each source has its own by then.
    for (Run run : store.all(warning -> {})) {
      RunDefinition old = run.definition();
      if (old.hasSources() && old.lineage() == null) {
        try {
          byte[] input = Files.notExists(run.input()) ? null : Files.readAllBytes(run.input());
          Documents.write(run.folder().resolve(Run.DEFINITION), old.with(trace(old, input)));
        } catch (IOException e) {
          warnings.accept(
              "run %d is hidden from researchers with --sites until the next start: %s"
                  .formatted(run.id(), Problems.message(e)));
        }
      }
    }
  }

  private List<Integer> namedBy(RunDefinition run) {
    List<Integer> ids = new ArrayList<>();
    run.modelRun().ifPresent(ids::add);
    if (!inheritsStatistics(run)) {
      run.statisticsRun().ifPresent(ids::add);
    }
    return ids;
  }

  /** An evaluation takes the statistics from its model's run, also after their own is deleted. */
  private boolean inheritsStatistics(RunDefinition run) {
    return run.hasStatistics()
        && run.modelRun()
            .flatMap(id -> earlier(run, id))
            .filter(source -> run.input().equals(source.definition().input()))
            .isPresent();
  }

  private Lineage trace(RunDefinition run, byte[] input) throws IOException {
    Lineage ofModel =
        run.modelRun()
            .map(id -> earlier(run, id).map(RunSources::passedOn).orElse(Lineage.UNKNOWN))
            .orElse(Lineage.NONE);
    if (!run.hasStatistics() || inheritsStatistics(run)) {
      return ofModel;
    }
    Optional<Run> source =
        run.statisticsRun().isPresent() ? earlier(run, run.statisticsRun().get()) : withResult(run);
    return ofModel.plus(source.map(RunSources::passedOn).orElseGet(() -> statedIn(input)));
  }

  private static Lineage passedOn(Run source) {
    return source.definition().allSites();
  }

  private Optional<Run> earlier(RunDefinition run, int id) {
    try {
      return id < run.id() ? Optional.of(store.get(id)) : Optional.empty();
    } catch (IOException | IllegalArgumentException e) {
      // It is deleted or damaged.
      return Optional.empty();
    }
  }

  /** The run whose result a run gets as its statistics, whatever its submission has stated. */
  Optional<Integer> statisticsOf(RunDefinition run) throws IOException {
    Optional<Run> stated = run.statisticsRun().flatMap(id -> earlier(run, id));
    if (stated.isPresent() && isSource(stated.get(), run)) {
      return run.statisticsRun();
    }
    return withResult(run).map(Run::id);
  }

  /** Release 0.3 states only the digest of the statistics. */
  private Optional<Run> withResult(RunDefinition run) throws IOException {
    for (Run each : store.all(warning -> {})) {
      if (isSource(each, run)) {
        return Optional.of(each);
      }
    }
    return Optional.empty();
  }

  private static boolean isSource(Run source, RunDefinition run) throws IOException {
    if (!source.definition().task().equals(RunDefinition.STATISTICS)
        || !Files.exists(source.result())) {
      return false;
    }
    byte[] line = Files.readAllBytes(source.result());
    return Digest.ofContent(line, 0, Math.max(0, line.length - 1)).toHex().equals(run.input());
  }

  /** Statistics list the sites of their first round. Any other site of their run causes a note. */
  private static Lineage statedIn(byte[] statistics) {
    try {
      JsonNode stated = Documents.decode("the statistics", statistics, JsonNode.class);
      List<String> sites = new ArrayList<>();
      stated.path("sites").forEach(site -> sites.add(site.asText()));
      return new Lineage(sites, sites.isEmpty() || !stated.path("notes").isEmpty());
    } catch (IOException e) {
      return Lineage.UNKNOWN;
    }
  }
}
