// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.audit;

import anabranch.protocol.Internal;
import anabranch.protocol.message.RunCommand;
import anabranch.protocol.storage.Directories;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Researcher;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.core.JacksonException;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.BufferedReader;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;

/**
 * The append-only record of who has done what: {@code audit.jsonl}, with one JSON object per line.
 * The Python package appends the operator's reads and exports, which need no running server.
 */
@Internal
public final class AuditLog {
  public static final String FILE = "audit.jsonl";

  /**
   * @param run null unless the action is on a run
   * @param member the name that was invited or revoked, or null
   * @param event identifies an action that the server may come across again, or null
   * @param count of the requests that it stands for, or null for one
   * @param asked what a run asks of its sites, or null
   */
  @JsonInclude(JsonInclude.Include.NON_NULL)
  public record Entry(
      String at,
      String who,
      String action,
      Integer run,
      String member,
      String detail,
      String event,
      Long count,
      JsonNode asked) {

    static Entry ofMember(Instant at, String action, String member, String detail, String event) {
      return new Entry(
          at.toString(),
          Researcher.OPERATOR,
          action,
          null,
          member,
          detail,
          action + " " + event,
          null,
          null);
    }
  }

  private final Path file;
  private final Set<String> events = new HashSet<>();
  private final RequestLog requests = new RequestLog(this, Instant::now);

  public AuditLog(Path file) throws IOException {
    this.file = file;
    if (!Files.notExists(file)) {
      // Unlike Files.lines, this tolerates a character that a crash has cut in two.
      try (BufferedReader lines =
          new BufferedReader(
              new InputStreamReader(Files.newInputStream(file), StandardCharsets.UTF_8))) {
        lines.lines().forEach(this::remember);
      }
    }
  }

  private void remember(String line) {
    try {
      String event = Documents.JSON.readTree(line).path("event").asText();
      if (!event.isEmpty()) {
        events.add(event);
      }
    } catch (JacksonException e) {
      // The action of an incomplete line has not been carried out, or is found again.
      return;
    }
  }

  /** Call this before the action. The entry is on the disk when it returns. */
  public void record(String who, String action, int run, String detail) throws IOException {
    append(
        List.of(
            new Entry(Instant.now().toString(), who, action, run, null, detail, null, null, null)));
  }

  /** The same for a command that the operator sends to a run's job. */
  public void recordCommand(int run, RunCommand.Action command, String detail) throws IOException {
    String action =
        switch (command) {
          case PAUSE -> "paused";
          case RESUME -> "resumed";
          case FINISH -> "finished";
          case LIMIT, STOP_AFTER -> "limited";
          case ROLLBACK -> "rolled back";
          case EVALUATE -> "evaluated";
        };
    record(Researcher.OPERATOR, action, run, detail);
  }

  /** The same for the start or the end of a drain. */
  public void recordDrain(boolean begins) throws IOException {
    String at = Instant.now().toString();
    String action = begins ? "drained" : "undrained";
    append(List.of(new Entry(at, Researcher.OPERATOR, action, null, null, "", null, null, null)));
  }

  public RequestLog requests() {
    return requests;
  }

  public synchronized boolean has(String event) {
    return events.contains(event);
  }

  /** Appends the entries whose events it does not have yet. */
  public synchronized void recordOnce(List<Entry> entries) throws IOException {
    Set<String> added = new HashSet<>();
    append(
        entries.stream()
            .filter(entry -> !events.contains(entry.event()) && added.add(entry.event()))
            .toList());
  }

  /** The entries are on the disk when this returns. */
  public synchronized void append(List<Entry> entries) throws IOException {
    if (entries.isEmpty()) {
      return;
    }
    boolean isNew = Files.notExists(file);
    StringBuilder text = new StringBuilder(isNew || endsWithLineBreak() ? "" : "\n");
    entries.forEach(entry -> text.append(Documents.encode(entry)).append('\n'));
    try (FileOutputStream out = new FileOutputStream(file.toFile(), true)) {
      out.write(text.toString().getBytes(StandardCharsets.UTF_8));
      out.getFD().sync();
    } catch (IOException e) {
      throw new IOException("cannot write the audit record: " + e.getMessage(), e);
    }
    if (isNew) {
      Directories.sync(file.getParent());
    }
    entries.stream().map(Entry::event).filter(Objects::nonNull).forEach(events::add);
  }

  private boolean endsWithLineBreak() throws IOException {
    try (RandomAccessFile stored = new RandomAccessFile(file.toFile(), "r")) {
      stored.seek(Math.max(0, stored.length() - 1));
      return stored.length() == 0 || stored.read() == '\n';
    }
  }
}
