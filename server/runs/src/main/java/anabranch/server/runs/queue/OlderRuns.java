// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import anabranch.protocol.Internal;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.PythonDecoder;
import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunEvent;
import anabranch.server.runs.store.RunStorage;
import anabranch.server.runs.store.Scores;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Instant;
import java.util.Objects;
import java.util.function.Consumer;

/**
 * Brings the runs that older releases have stored up to date, and suspends their open questions.
 */
@Internal
public final class OlderRuns {
  private static final int LAST_OLDER_LAYOUT = 4;
  private static final int LAST_OLDER_VERSION = 5;
  private static final String LAST_ROUND = "anabranch.last-round";

  private OlderRuns() {}

  /** A run that cannot be upgraded now stays readable, and is tried again at the next start. */
  public static void upgrade(RunStorage store, Consumer<String> warnings) throws IOException {
    for (Run run : store.all(warning -> {})) {
      if (run.status().phase() == null) {
        try {
          Scores scores = new Scores(run);
          scores.refresh();
          Reason reason = reasonOf(run);
          RunEvent event = new RunEvent.Upgraded(reason.code(), reason.remedy(), scores.tally());
          store.saveStatus(run.after(event, Instant.now()));
        } catch (IOException e) {
          warnings.accept(
              "run %d has no score until the next start: %s"
                  .formatted(run.id(), Problems.message(e)));
        }
      }
    }
    for (Run run : store.all(warning -> {})) {
      if (run.definition().task().equals(RunDefinition.ANALYSIS)) {
        failIfWithoutResult(run, store, warnings);
      }
      try {
        suspendIfOlderQuestion(run, store);
      } catch (IOException e) {
        warnings.accept("run %d: %s".formatted(run.id(), Problems.message(e)));
      }
    }
  }

  private static void suspendIfOlderQuestion(Run run, RunStorage store) throws IOException {
    boolean isOver = run.status().outcome() != null && run.status().resumableUntil() == null;
    if (!isOver && isOlderQuestion(run)) {
      Reason reason =
          new Reason(
              Reason.Code.OLDER_QUESTION,
              "an earlier release has submitted it, and sites no longer answer that version",
              "'anabranch run resume %d' asks it again as a new run".formatted(run.id()));
      store.saveStatus(run.after(new RunEvent.Superseded(reason), Instant.now()));
    }
  }

  private static boolean isOlderQuestion(Run run) throws IOException {
    RunDefinition definition = run.definition();
    if (definition.task().equals(RunDefinition.EVALUATION)) {
      // That of an app has no version in its input. The older ones had a fixed number of rounds.
      return !LAST_ROUND.equals(definition.settings().get("stop.metric"));
    }
    if (!definition.asksInInput()) {
      return false;
    }
    JsonNode input = Documents.decode(run.input(), Files.readAllBytes(run.input()), JsonNode.class);
    return definition.task().equals(RunDefinition.STATISTICS)
        ? input.path("layout").asInt() <= LAST_OLDER_LAYOUT
        : input.path("version").asInt() <= LAST_OLDER_VERSION;
  }

  /** Up to release 0.5, an analysis finished even if its result was an error. */
  private static void failIfWithoutResult(Run run, RunStorage store, Consumer<String> warnings) {
    try {
      Run next =
          PythonDecoder.errorOf(run)
              .map(cause -> run.after(new RunEvent.ErrorDecoded(cause), Instant.now()))
              .orElse(run);
      if (next != run) {
        store.saveStatus(next);
      }
    } catch (IOException e) {
      warnings.accept("run %d: %s".formatted(run.id(), Problems.message(e)));
    }
  }

  /** The text is left as it is. A run without an outcome gets its reason at the next step. */
  private static Reason reasonOf(Run run) {
    return switch (Objects.requireNonNullElse(run.status().outcome(), run.status().state())) {
      case SUBMITTING -> new Reason(Reason.Code.PUBLISHING_MODEL, "");
      case FINISHED -> new Reason(Reason.Code.COMPLETED, "");
      case STOPPED -> new Reason(Reason.Code.STOPPED, "");
      case FAILED -> new Attendance(run).loss();
      default -> Reason.NONE;
    };
  }
}
