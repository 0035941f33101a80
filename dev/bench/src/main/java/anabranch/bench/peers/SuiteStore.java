// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;

/** The finished runs in a folder, one line of JSON each. */
final class SuiteStore {

  private final ObjectMapper json = new ObjectMapper();
  private final Path file;
  private final List<SuiteResult> results = new ArrayList<>();

  SuiteStore(Path folder) throws IOException {
    file = folder.resolve("runs.jsonl");
    if (Files.exists(file)) {
      try (var lines = json.readerFor(SuiteResult.class).<SuiteResult>readValues(file.toFile())) {
        lines.readAll(results);
      } catch (IOException e) {
        throw new IOException(
            "cannot read %s: delete the damaged line. %s".formatted(file, e.getMessage()), e);
      }
    }
  }

  List<SuiteResult> results() {
    return List.copyOf(results);
  }

  /**
   * Whether this run has finished.
   *
   * @throws IllegalArgumentException if it could not share a table with the stored runs
   */
  boolean has(SuiteResult.Key wanted) {
    for (SuiteResult result : results) {
      if (!comparable(result.key(), wanted)) {
        throw new IllegalArgumentException(
            "%s has runs with other settings (%s): use another folder, or delete their lines"
                .formatted(file, result.key()));
      }
    }
    return results.stream().anyMatch(result -> result.key().equals(wanted));
  }

  private static boolean comparable(SuiteResult.Key a, SuiteResult.Key b) {
    return a.task() != b.task()
        || (a.rounds() == b.rounds()
            && (a.row().isTimed() != b.row().isTimed()
                || a.roundTripMillis() == b.roundTripMillis())
            && (a.row() != b.row() || a.settings().equals(b.settings())));
  }

  void add(SuiteResult result) throws IOException {
    Files.writeString(
        file,
        json.writeValueAsString(result) + "\n",
        StandardOpenOption.CREATE,
        StandardOpenOption.APPEND);
    results.add(result);
  }
}
