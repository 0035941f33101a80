// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.protocol.Internal;
import anabranch.protocol.Topics;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** A stored run. */
@Internal
public record Run(Path folder, RunDefinition definition, RunStatus status) {
  public static final String DEFINITION = "run.json";
  public static final String STATUS = "status.json";
  static final String INPUT = "input.json";
  public static final String RESULT = "result.json";

  private static final int MAX_INLINE_BYTES = 48 << 10;

  public static Run read(Path folder) throws IOException {
    return new Run(
        folder,
        Documents.read(folder.resolve(DEFINITION), RunDefinition.class),
        Documents.read(folder.resolve(STATUS), RunStatus.class));
  }

  public int id() {
    return definition.id();
  }

  /** The definition without the sites that have been left out since, and with the lost rounds. */
  public RunDefinition current() {
    return definition.without(status.leftOut).charging(lostRoundsWithNoise());
  }

  /** The rounds with which the server has continued after it was restored from a backup. */
  public List<Long> restoredIn() {
    return status.provenance.values().stream()
        .flatMap(site -> site.restores().stream())
        .map(Restore::round)
        .distinct()
        .sorted()
        .toList();
  }

  /** The most rounds with noise that a site has answered, and that a restore has lost. */
  public long lostRoundsWithNoise() {
    return definition.effective().getOrDefault("noise.by", "none").equals("none")
        ? 0
        : status.provenance.values().stream()
            .mapToLong(site -> site.restores().stream().mapToLong(Restore::lostRounds).sum())
            .max()
            .orElse(0);
  }

  public Topics topics() {
    return new Topics(definition.federation());
  }

  public Path input() {
    return folder.resolve(INPUT);
  }

  public Path reports() {
    return folder.resolve("reports.jsonl");
  }

  /** A run that shares a job has this file once all its sites have joined. */
  public Path sums() {
    return folder.resolve("sums.bin");
  }

  /** Whether its input travels in the sites' inboxes, so that it needs no topic at all. */
  public boolean isInline() {
    return definition.sharesJob()
        && !definition.hasApp()
        && input().toFile().length() <= MAX_INLINE_BYTES;
  }

  /** The decoded totals of a statistics or evaluation run, which the Python package writes. */
  public Path result() {
    return folder.resolve(RESULT);
  }

  /** The stored models, by name. */
  public Map<String, Path> models() {
    Map<String, Path> models = new LinkedHashMap<>();
    if (trains() && status.hasEnded()) {
      for (String name : List.of("final", "best", "average")) {
        models.put(name, folder.resolve(name + ".safetensors"));
      }
      models.values().removeIf(Files::notExists);
    }
    return models;
  }

  /** Whether it is a researcher's run that the server has not queued yet, or is discarding. */
  public boolean isTentative() {
    return definition.origin() != null
        && definition.origin().upload() != null
        && status.queuedAt == 0;
  }

  public boolean trains() {
    return definition.task().equals(RunDefinition.TRAINING);
  }

  public boolean hasCompletedRound() throws IOException {
    return hasReport(line -> line.contains("\"outcome\":\"COMPLETED\""));
  }

  /** Whether a round that sites could answer has ended, with whatever outcome. */
  public boolean hasClosedRound() throws IOException {
    return hasReport(line -> !line.contains("\"outcome\":\"NO_ELIGIBLE_CLIENTS\""));
  }

  private boolean hasReport(Predicate<String> wanted) throws IOException {
    if (Files.notExists(reports())) {
      return false;
    }
    try (Stream<String> lines = Files.lines(reports())) {
      return lines.anyMatch(wanted);
    }
  }

  public Path checkpoints() {
    return folder.resolve("checkpoints");
  }

  /** The sites that are in one of these states. */
  public List<String> sitesIn(SiteState.Kind... kinds) {
    List<String> found = new ArrayList<>();
    status.sites.forEach((site, state) -> {
      if (state.is(kinds)) {
        found.add(site);
      }
    });
    return found;
  }

  /** Returns the same object if the event changes nothing. */
  public Run after(RunEvent event, Instant now) {
    RunStatus next = Lifecycle.after(status, trains(), event, now);
    return next == status ? this : new Run(folder, definition, next);
  }
}
