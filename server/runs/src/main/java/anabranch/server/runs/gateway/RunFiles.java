// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.gateway;

import anabranch.server.runs.audit.RequestLog;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;

/** The files of a run that researchers may read. Its checkpoints are not among them. */
record RunFiles(Run run) {
  private static final int MAX_RANGE_BYTES = 16 << 20;
  private static final String APP = "app.tar";
  private static final String INPUT = "input.json";
  private static final List<String> DOCUMENTS = List.of(APP, INPUT, "reports.jsonl", Run.RESULT);

  /** They are written while a run ends. */
  private static final List<String> RESULTS =
      List.of("final.safetensors", "best.safetensors", "average.safetensors", "sums.bin");

  private record Listed(long size, long changedAt) {}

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

  /** The code and the question are no results, but an input may be the result of another run. */
  void recordRead(String name, String who, RequestLog requests) throws IOException {
    RunDefinition fixed = run.definition();
    boolean isFit = fixed.task().equals(RunDefinition.EVALUATION) && !fixed.hasApp();
    if (name.equals(APP) || name.equals(INPUT) && !isFit && !fixed.hasStatistics()) {
      return;
    }
    requests.read(who, run.id(), name);
    Optional<Integer> source = isFit ? fixed.modelRun() : fixed.statisticsRun();
    if (name.equals(INPUT) && source.isPresent()) {
      requests.read(who, source.get(), "the result, in %s of run %d".formatted(name, run.id()));
    }
  }

  /** Sends up to {@code length} bytes of a file that has passed {@link #require}. */
  void send(String name, long offset, int length, RemoteResponse response) throws IOException {
    try (InputStream in = Files.newInputStream(run.folder().resolve(name))) {
      in.skip(offset);
      response
          .begin(
              HttpURLConnection.HTTP_OK,
              Map.of(
                  RemoteResponse.TYPE,
                  RESULTS.contains(name) ? RemoteResponse.BYTES : "text/plain"))
          .write(in.readNBytes(Math.min(length, MAX_RANGE_BYTES)));
    }
  }
}
