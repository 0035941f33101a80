// SPDX-License-Identifier: Apache-2.0
package anabranch.server.dashboard;

import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.json.JsonRecords;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;

/** The views of the runs whose pages are open. A live one has several connections to Kafka. */
final class RunViews implements AutoCloseable {

  private static final int MAX_VIEWS = 16;

  /** A browser may poll only once a minute in a hidden tab. */
  private static final Duration UNUSED = Duration.ofSeconds(90);

  /** A reader of a deleted topic logs a warning with each fetch, also if no page asks for it. */
  private static final Duration CHECK = Duration.ofMillis(200);

  private static final class Open {
    private FederationView view;

    /** What it was made from. A change needs a new view. */
    private String origin;

    private List<Future<?>> followers = List.of();
    private long usedAt;

    void close() {
      followers.forEach(each -> each.cancel(true));
    }
  }

  private final KafkaConnection connection;
  private final ExecutorService threads;
  private final ScheduledExecutorService timer;

  /** The least recently used comes first. */
  private final Map<Integer, Open> open = new LinkedHashMap<>(MAX_VIEWS, 1, true);

  RunViews(KafkaConnection connection, ThreadFactory factory) {
    this.connection = connection;
    threads = Executors.newCachedThreadPool(factory);
    timer = Executors.newSingleThreadScheduledExecutor(factory);
  }

  synchronized FederationView of(int run, RunSource source) throws IOException {
    RunSource.Location location = source.locate(run);
    Path reports = location.reports();
    boolean hasFile = !location.isLive() && Files.exists(reports);
    String origin =
        hasFile ? Files.getLastModifiedTime(reports).toString() : "" + location.isLive();
    Open found = open.get(run);
    if (found == null || !found.origin.equals(origin)) {
      close(run);
      found = new Open();
      found.origin = origin;
      found.view = new FederationView(connection, location.topics());
      if (hasFile) {
        read(reports, found.view);
      } else if (location.isLive()) {
        found.followers = found.view.followers().stream().<Future<?>>map(threads::submit).toList();
      }
      open.put(run, found);
      checkLater(run, found, source);
    }
    found.usedAt = System.nanoTime();
    if (open.size() > MAX_VIEWS) {
      close(open.keySet().iterator().next());
    }
    return found.view;
  }

  private static void read(Path reports, FederationView view) throws IOException {
    try (BufferedReader lines = Files.newBufferedReader(reports)) {
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
        view.take(JsonRecords.decodeRoundReport(line.getBytes(StandardCharsets.UTF_8)));
      }
    } catch (UnreadableRecordException e) {
      view.put("trouble", "%s is damaged: %s".formatted(reports.getFileName(), e.getMessage()));
    }
  }

  private void checkLater(int run, Open view, RunSource source) {
    Duration delay = view.followers.isEmpty() ? UNUSED : CHECK;
    timer.schedule(() -> check(run, view, source), delay.toMillis(), TimeUnit.MILLISECONDS);
  }

  private synchronized void check(int run, Open view, RunSource source) {
    // Unlike a lookup by key, this does not count as a use.
    if (!open.containsValue(view)) {
      return;
    }
    boolean isUsed = System.nanoTime() - view.usedAt < UNUSED.toNanos();
    if (isUsed && (view.followers.isEmpty() || isLive(run, source))) {
      checkLater(run, view, source);
    } else {
      close(run);
    }
  }

  private static boolean isLive(int run, RunSource source) {
    try {
      return source.locate(run).isLive();
    } catch (IOException | IllegalArgumentException e) {
      // It is deleted or damaged, which its page reports.
      return false;
    }
  }

  private void close(int run) {
    Open removed = open.remove(run);
    if (removed != null) {
      removed.close();
    }
  }

  @Override
  public void close() {
    timer.shutdownNow();
    threads.shutdownNow();
  }
}
