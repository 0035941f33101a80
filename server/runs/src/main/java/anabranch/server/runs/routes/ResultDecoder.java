// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.routes;

import anabranch.protocol.Internal;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.PythonDecoder;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Has the results that the dashboard asks for decoded, one run at a time. */
@Internal
public final class ResultDecoder {
  private static final Duration RETRY = Duration.ofMinutes(1);

  /**
   * @param problem null while it is being decoded
   */
  private record Attempt(String problem, long endedAt) {}

  private final Map<Integer, Attempt> attempts = new ConcurrentHashMap<>();
  private final ExecutorService thread = oneThread("result-decoder");

  ResultDecoder() {}

  /** Runs tasks in their order, on a thread that exists only while there are any. */
  public static ExecutorService oneThread(String name) {
    ClassLoader plugins = Thread.currentThread().getContextClassLoader();
    return new ThreadPoolExecutor(
        0,
        1,
        1,
        TimeUnit.SECONDS,
        new LinkedBlockingQueue<>(),
        task -> {
          Thread worker = new Thread(task, name);
          worker.setDaemon(true);
          worker.setContextClassLoader(plugins);
          return worker;
        });
  }

  /** Returns the result if there is one yet, or else nothing but any {@code problem}. */
  synchronized Object resultOf(Run run) throws IOException {
    if (Files.exists(run.result())) {
      return Documents.read(run.result(), JsonNode.class);
    }
    if (run.trains() || run.status().state() != RunStatus.State.FINISHED) {
      return Map.of();
    }
    if (run.definition().needsAppToDecode()) {
      return Map.of("problem", "that takes the app's code, which the server never runs");
    }
    Attempt last = attempts.get(run.id());
    if (last == null
        || last.problem() != null && System.nanoTime() - last.endedAt() > RETRY.toNanos()) {
      attempts.put(run.id(), new Attempt(null, 0));
      thread.execute(() -> decode(run));
    }
    return last == null || last.problem() == null ? Map.of() : Map.of("problem", last.problem());
  }

  /** Begins to decode a result that nobody has asked for yet. A failure is not tried again. */
  synchronized void prepare(Run run) {
    if (run.status().state() == RunStatus.State.FINISHED
        && !run.definition().hasApp()
        && attempts.putIfAbsent(run.id(), new Attempt(null, 0)) == null) {
      thread.execute(() -> decode(run));
    }
  }

  private void decode(Run run) {
    RunStatus.Result last = run.status().result();
    PythonDecoder.decode(run, last == null ? "" : last.digest())
        .ifPresentOrElse(
            problem -> attempts.put(run.id(), new Attempt(problem, System.nanoTime())),
            () -> attempts.remove(run.id()));
  }
}
