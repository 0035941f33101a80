// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.local.RemoteControl;
import anabranch.server.runs.audit.AuditLog;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Phase;
import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.RunStatus.State;
import anabranch.server.runs.store.RunStore;
import com.fasterxml.jackson.core.JacksonException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/** A run in a server's store, as a command beside that server reads it. */
record SubmittedRun(Path store, int id) {

  private static final int FORMAT = 1;
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final Set<State> ENDED = Set.of(State.FINISHED, State.STOPPED, State.FAILED);

  /** The commands need only these. Others, such as a masked run's, would require its keys. */
  private static final Pattern READ_BY_COMMANDS =
      Pattern.compile("average\\.(decay|every)|stop\\.metric");

  /**
   * @param state the server's folder
   * @throws IllegalStateException if that has no such run
   */
  static SubmittedRun find(Path state, int id) {
    Path store = state.toAbsolutePath().resolve(RunStore.NAME);
    if (!Files.isDirectory(store)) {
      throw new IllegalStateException(
          ("no server keeps runs in %s. Work in the folder and as the user that started 'anabranch"
                  + " serve', or name its state folder with --state, such as SERVER/runs/default")
              .formatted(store.getParent()));
    }
    if (!Files.isDirectory(store.resolve(Integer.toString(id)))) {
      throw new IllegalStateException("there is no run %d: see 'anabranch run list'".formatted(id));
    }
    return new SubmittedRun(store, id);
  }

  /** The settings that lead a command to this run, as {@code KEY=VALUE}. */
  List<String> settings() {
    JsonNode definition = definition();
    List<String> settings = new ArrayList<>();
    settings.add("federation=" + definition.path("federation").asText());
    definition.path("effective").properties().stream()
        .filter(each -> READ_BY_COMMANDS.matcher(each.getKey()).matches())
        .forEach(each -> settings.add(each.getKey() + "=" + each.getValue().asText()));
    return settings;
  }

  /**
   * The brokers of the server, if it has not been stopped. Its options may differ from its file.
   */
  Optional<String> currentBrokers() {
    return read(store.resolve("manager.json"))
        .map(endpoint -> endpoint.path("brokers").valueStream().map(JsonNode::asText).toList())
        .map(brokers -> String.join(",", brokers));
  }

  /** Appends to the server's audit record, as the Python commands do. */
  RemoteControl.Audit audit() {
    return (action, detail) ->
        new AuditLog(store.resolve(AuditLog.FILE)).recordCommand(id, action, detail);
  }

  String brokersAtSubmission() {
    return definition().path("effective").path("kafka.bootstrap-servers").asText();
  }

  /**
   * @param instead what to do with a run that has ended
   * @throws IllegalStateException unless the run has had a job, and still has its topics
   */
  void requireTopics(String instead) {
    RunStatus status = status();
    if (!isSuspended(status) || status.startedAt() == null) {
      requireNotRefused(status);
    }
    if (hasEnded(status) && !isSuspended(status)) {
      throw new IllegalStateException(
          "run %d has ended (%s): %s".formatted(id, describe(status), instead));
    }
    if (definition().path("sharesJob").asBoolean()) {
      throw new IllegalStateException(
          "run %d shares a job with other questions, so it has no rounds: use 'anabranch run show %1$d' or 'anabranch run stop %1$d'"
              .formatted(id));
    }
    if (status.startedAt() == null) {
      throw new IllegalStateException(
          "run %d has not started (%s): try again when 'anabranch run show %1$d' says that it is running"
              .formatted(id, describe(status)));
    }
  }

  /**
   * @param instead what to do with a run that has ended
   * @throws IllegalStateException unless a job would answer a command now
   */
  void requireJob(String instead) {
    RunStatus status = status();
    requireNotRefused(status);
    if (isSuspended(status)) {
      throw new IllegalStateException(
          "run %d is suspended (%s): continue it with 'anabranch run resume %1$d'"
              .formatted(id, reason(status)));
    }
    requireTopics(instead);
    if (status.state() != State.RUNNING) {
      throw new IllegalStateException(
          "run %d has no job at the moment (%s): try again when 'anabranch run show %1$d' says that it is running"
              .formatted(id, describe(status)));
    }
  }

  private void requireNotRefused(RunStatus status) {
    if (status.isRefused()) {
      throw new IllegalStateException("run %d was refused: %s".formatted(id, reason(status)));
    }
  }

  /** How the run has ended; empty while it may still open a round. */
  Optional<End> end() {
    RunStatus status = status();
    return hasEnded(status)
        ? Optional.of(new End(phase(status).name(), reason(status)))
        : Optional.empty();
  }

  /** The final phase, such as {@code FINISHED}, and why. */
  record End(String state, String reason) {}

  private static boolean hasEnded(RunStatus status) {
    return ENDED.contains(status.state());
  }

  private static boolean isSuspended(RunStatus status) {
    return status.state() == State.FAILED && status.resumableUntil() != null;
  }

  /** Releases 0.3 and 0.4 store no phase. */
  private static Phase phase(RunStatus status) {
    if (status.phase() != null) {
      return status.phase();
    }
    return isSuspended(status) ? Phase.SUSPENDED : Phase.valueOf(status.state().name());
  }

  /** It may quote a site. */
  private static String reason(RunStatus status) {
    Reason reason = status.reason();
    boolean hasRemedy = status.isRefused() && reason.remedy() != null;
    return ((hasRemedy ? reason.remedy() + "; cause: " : "") + reason.text())
        .replaceAll("\\p{C}", " ");
  }

  private static String describe(RunStatus status) {
    return phase(status) + (reason(status).isEmpty() ? "" : ": " + reason(status));
  }

  private JsonNode definition() {
    return own(Run.DEFINITION);
  }

  private RunStatus status() {
    try {
      return Documents.JSON.treeToValue(own(Run.STATUS), RunStatus.class);
    } catch (JacksonException e) {
      throw damaged(file(Run.STATUS));
    }
  }

  private Path file(String name) {
    return store.resolve(Integer.toString(id)).resolve(name);
  }

  private static IllegalStateException damaged(Path file) {
    return new IllegalStateException(file + " is damaged: restore it from a backup");
  }

  private JsonNode own(String name) {
    Path file = file(name);
    return read(file)
        .orElseThrow(() ->
            new IllegalStateException(
                "run %d has been deleted, or has lost %s".formatted(id, file)));
  }

  private static Optional<JsonNode> read(Path file) {
    JsonNode content;
    try {
      content = JSON.readTree(Files.readAllBytes(file));
    } catch (NoSuchFileException e) {
      return Optional.empty();
    } catch (JacksonException e) {
      // The parser's message could quote the manager's token.
      content = JSON.missingNode();
    } catch (IOException e) {
      throw new UncheckedIOException("cannot read %s: %s".formatted(file, e), e);
    }
    int format = content.path("format").asInt();
    if (format > FORMAT) {
      throw new IllegalStateException(file + " was written by a newer release: use that release");
    }
    if (format < 1) {
      throw damaged(file);
    }
    return Optional.of(content);
  }
}
