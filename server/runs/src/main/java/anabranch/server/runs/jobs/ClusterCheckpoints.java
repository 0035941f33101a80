// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.jobs;

import anabranch.local.LocalFlink;
import anabranch.protocol.Internal;
import anabranch.server.runs.store.Documents;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Remembers from where a run's next job starts. Flink forgets a job an hour after its end or with
 * its JobManager, and it deletes the checkpoints of a job that was stopped with a savepoint.
 *
 * @param folder the run's local folder for this note
 */
@Internal
public record ClusterCheckpoints(Path folder) {
  /**
   * @param id Flink numbers checkpoints and savepoints together, and on from the one that a job was
   *     restored from. It is 0 in a note of release 0.3
   * @param overrules if the operator has named the path, the id of the newest job then, or ""
   */
  private record Note(String path, long id, String overrules) {}

  /** Takes note of Flink's answer to {@code /jobs/ID/checkpoints}. */
  void take(String job, JsonNode statistics) throws IOException {
    JsonNode newest = statistics.at("/latest/completed");
    JsonNode savepoint = statistics.at("/latest/savepoint");
    // Any other savepoint belongs to whoever took it, and commits nothing to Kafka.
    if (savepoint.path("checkpoint_type").asText().equals("SYNC_SAVEPOINT")
        && savepoint.path("id").asLong() > newest.path("id").asLong()) {
      newest = savepoint;
    }
    Note note = new Note(newest.path("external_path").asText(), newest.path("id").asLong(), null);
    if (!note.path().isEmpty()
        && read().filter(old -> old.equals(note) || job.equals(old.overrules())).isEmpty()) {
      write(note);
    }
  }

  /** Has the next job start from this path, whatever the given job has left. */
  void prefer(String path, String newestJob) throws IOException {
    write(new Note(path, Long.MAX_VALUE, newestJob));
  }

  /**
   * @param mounted the run's directory, if this machine can read it
   */
  public Optional<String> newest(Optional<Path> mounted) throws IOException {
    Optional<Note> note = read();
    Optional<String> found =
        mounted.isEmpty() ? Optional.empty() : LocalFlink.newestCheckpoint(mounted.get());
    if (mounted.isPresent()
        && note.filter(each -> each.path().matches(".*/chk-\\d+/?") && each.overrules() == null)
            .isPresent()) {
      return found;
    }
    long foundId =
        found.map(path -> Long.parseLong(path.replaceFirst(".*chk-(\\d+)/?$", "$1"))).orElse(-1L);
    return note.filter(each -> each.id() > foundId).map(Note::path).or(() -> found);
  }

  private Optional<Note> read() throws IOException {
    return Files.notExists(file())
        ? Optional.empty()
        : Optional.of(Documents.read(file(), Note.class));
  }

  private void write(Note note) throws IOException {
    if (Files.notExists(folder)) {
      // Not its parent, since the run may have been deleted while Flink was being asked.
      Files.createDirectory(folder);
    }
    Documents.write(file(), note);
  }

  private Path file() {
    return folder.resolve("last.json");
  }
}
