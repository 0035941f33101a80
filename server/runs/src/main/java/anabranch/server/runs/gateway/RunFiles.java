// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.gateway;

import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Run;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/** The files of a run that researchers may read. Its checkpoints are not among them. */
record RunFiles(Run run) {
  private static final int MAX_RANGE_BYTES = 16 << 20;
  private static final List<String> DOCUMENTS =
      List.of("app.tar", "input.json", "reports.jsonl", Run.RESULT);

  /** They are written while a run ends, and reading one counts as an export. */
  private static final List<String> RESULTS =
      List.of("final.safetensors", "best.safetensors", "average.safetensors", "sums.bin");

  private record Listed(long size, long changedAt) {}

  static boolean isResult(String name) {
    return RESULTS.contains(name);
  }

  private Stream<String> names() {
    return Stream.concat(
        DOCUMENTS.stream(), run.status().hasEnded() ? RESULTS.stream() : Stream.empty());
  }

  /** The run's two small files, and a listing of the others. */
  Map<String, Object> index() {
    Map<String, Listed> files = new TreeMap<>();
    names()
        .map(name -> run.folder().resolve(name).toFile())
        .filter(File::exists)
        .forEach(file -> files.put(file.getName(), new Listed(file.length(), file.lastModified())));
    return Map.of("run", run.definition(), "status", run.status(), "files", files);
  }

  void require(String name) {
    Problems.require(
        names().anyMatch(name::equals) && Files.exists(run.folder().resolve(name)),
        "run %d has no file %s",
        run.id(),
        name);
  }

  /** Sends up to {@code length} bytes of a file that has passed {@link #require}. */
  void send(String name, long offset, int length, RemoteResponse response) throws IOException {
    try (InputStream in = Files.newInputStream(run.folder().resolve(name))) {
      in.skip(offset);
      response
          .begin(
              HttpURLConnection.HTTP_OK,
              Map.of(RemoteResponse.TYPE, isResult(name) ? RemoteResponse.BYTES : "text/plain"))
          .write(in.readNBytes(Math.min(length, MAX_RANGE_BYTES)));
    }
  }
}
