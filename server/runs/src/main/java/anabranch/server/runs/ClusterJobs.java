// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs;

import anabranch.job.FlinkPaths;
import anabranch.protocol.Internal;
import anabranch.server.flink.FlinkRest;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Pattern;
import org.apache.flink.util.FileUtils;

/**
 * Runs jobs on a Flink session cluster through its REST API. A job is found by its name, so a
 * restarted manager never submits a second one.
 *
 * @param checkpointRoot below which each run has a directory
 * @param arguments further arguments of every job
 */
@Internal
public record ClusterJobs(FlinkRest flink, Path jar, String checkpointRoot, List<String> arguments)
    implements RunJobs {
  private static final Duration CANCEL_PATIENCE = Duration.ofMinutes(1);
  private static final Duration SLOT_PATIENCE = Duration.ofSeconds(10);

  /** A submission that fails with one of these may succeed later. */
  private static final Pattern OUTAGE =
      Pattern.compile(
          "\\b(Timeout|SocketTimeout|Connect|Disconnect|UnknownHost|NoRouteToHost|NoResourceAvailable)Exception\\b");

  @Override
  public Job start(Map<String, String> settings, Path checkpoints, boolean hasBegun)
      throws IOException, InterruptedException {
    String federation = settings.get("federation");
    Optional<String> job = newestJob(federation);
    String id =
        job.isPresent() && !hasEnded(job.get())
            ? job.get()
            : submit(settings, newestCheckpoint(federation, checkpoints), hasBegun);
    return new Job() {
      private FlinkStatus last = FlinkStatus.of("INITIALIZING");

      @Override
      public FlinkStatus status() throws IOException, InterruptedException {
        last = statusOf(id, new ClusterCheckpoints(checkpoints));
        return last;
      }

      @Override
      public void requireHealth() throws IOException {
        switch (last.state()) {
          case "FINISHED" ->
              throw new IOException("the job was stopped in Flink, and resumes from its savepoint");
          case "CANCELED" ->
              throw new IOException(
                  "the job was cancelled in Flink, and resumes from its checkpoint");
          case "FAILED" -> {
            String trace = Objects.requireNonNullElse(last.exception(), "");
            throwIfOutage(trace);
            throw new IllegalStateException("the job has failed: " + FlinkRest.rootCause(trace));
          }
          default -> {}
        }
      }

      @Override
      public void close() {}
    };
  }

  private static void throwIfOutage(String trace) throws IOException {
    if (OUTAGE.matcher(trace).find()) {
      throw new IOException("the job cannot reach a service: " + FlinkRest.rootCause(trace));
    }
  }

  private FlinkStatus statusOf(String job, ClusterCheckpoints notes)
      throws IOException, InterruptedException {
    String state = stateOf(job);
    if (state.equals("INITIALIZING")) {
      return FlinkStatus.of(state);
    }
    if (FlinkStatus.ENDED.contains(state)) {
      awaitFinalDetails(job);
    }
    JsonNode details = flink.get("/jobs/" + job);
    JsonNode statistics = statisticsOf(job, details);
    notes.take(job, statistics);
    JsonNode newest =
        flink.get("/jobs/" + job + "/exceptions?maxExceptions=1").at("/exceptionHistory/entries/0");
    FlinkStatus status =
        FlinkStatus.of(
            state,
            newest.path("stacktrace").asText(),
            newest.path("timestamp").asLong(),
            statistics.at("/latest/completed/latest_ack_timestamp").asLong());
    boolean lacksSlots =
        details.at("/status-counts/SCHEDULED").asInt() > 0 || state.equals("CREATED");
    return status.trouble().isEmpty()
            && lacksSlots
            && details.path("duration").asLong() > SLOT_PATIENCE.toMillis()
        ? new FlinkStatus(
            state,
            status.exception(),
            status.exceptionAt(),
            "the job is waiting for free slots in Flink")
        : status;
  }

  private String submit(Map<String, String> settings, Optional<String> checkpoint, boolean hasBegun)
      throws IOException {
    RunJobs.requireState(checkpoint, hasBegun);
    List<String> all = new ArrayList<>(arguments);
    RunSettings.lines(settings).forEach(line -> all.add("--set=" + line));
    all.add("--set=checkpoint.dir=" + directory(settings.get("federation")) + "/checkpoints");
    Map<String, Object> body = new HashMap<>(Map.of("programArgsList", all));
    checkpoint.ifPresent(path -> body.put("savepointPath", path));
    String uploaded = flink.upload(jar);
    try {
      return flink.run(uploaded, body);
    } catch (FlinkRest.RefusedException e) {
      if (e.isBadRequest() && !OUTAGE.matcher(e.trace()).find()) {
        throw new IllegalStateException(e.getMessage(), e);
      }
      throw e;
    } finally {
      flink.delete(uploaded);
    }
  }

  private Optional<String> newestJob(String federation) throws IOException {
    List<JsonNode> jobs = new ArrayList<>();
    flink.get("/jobs/overview").path("jobs").forEach(jobs::add);
    return jobs.stream()
        .filter(job -> job.path("name").asText().equals("anabranch: " + federation))
        .max(Comparator.comparingLong(job -> job.path("start-time").asLong()))
        .map(job -> job.path("jid").asText());
  }

  private String stateOf(String job) throws IOException {
    return flink.get("/jobs/" + job + "/status").path("status").asText();
  }

  private boolean hasEnded(String job) throws IOException {
    return FlinkStatus.ENDED.contains(stateOf(job));
  }

  /** Call this while the federation has no running job. */
  private Optional<String> newestCheckpoint(String federation, Path folder)
      throws IOException, InterruptedException {
    ClusterCheckpoints notes = new ClusterCheckpoints(folder);
    Optional<Path> mounted = mounted(federation);
    Optional<String> job = newestJob(federation);
    if (job.isPresent() && (mounted.isEmpty() || stateOf(job.get()).equals("FINISHED"))) {
      awaitFinalDetails(job.get());
      notes.take(job.get(), statisticsOf(job.get(), flink.get("/jobs/" + job.get())));
    }
    return notes.newest(mounted);
  }

  /** Flink caches a job's details for some seconds, in which they may name a deleted checkpoint. */
  private void awaitFinalDetails(String job) throws IOException, InterruptedException {
    long cached = flink.get("/config").path("refresh-interval").asLong();
    JsonNode details = flink.get("/jobs/" + job);
    if (details.path("end-time").asLong() < 0
        || details.path("now").asLong() < details.path("end-time").asLong() + cached) {
      Thread.sleep(cached);
    }
  }

  /** A job that has not been initialized has none, and asking for them is an error. */
  private JsonNode statisticsOf(String job, JsonNode details) throws IOException {
    return details.path("vertices").isEmpty()
        ? MissingNode.getInstance()
        : flink.get("/jobs/" + job + "/checkpoints");
  }

  @Override
  public void startNextFrom(String savepoint, String federation, Path checkpoints)
      throws IOException {
    new ClusterCheckpoints(checkpoints).prefer(savepoint, newestJob(federation).orElse(""));
  }

  private String directory(String federation) {
    return checkpointRoot.replaceFirst("/+$", "") + "/" + federation;
  }

  /** The run's directory, if it is on a file system that this machine shares with the cluster. */
  private Optional<Path> mounted(String federation) {
    return Optional.of(directory(federation))
        .filter(path -> path.startsWith("file:") || path.startsWith("/"))
        .map(FlinkPaths::toLocal)
        .filter(Files::isDirectory);
  }

  @Override
  public void cancel(String federation, Path checkpoints) throws IOException, InterruptedException {
    Optional<String> job = newestJob(federation);
    if (job.isPresent() && !hasEnded(job.get())) {
      flink.cancel(job.get());
      long began = System.nanoTime();
      while (!hasEnded(job.get())) {
        if (System.nanoTime() - began > CANCEL_PATIENCE.toNanos()) {
          throw new IOException("Flink has not cancelled job %s yet".formatted(job.get()));
        }
        Thread.sleep(200);
      }
    }
    newestCheckpoint(federation, checkpoints);
  }

  /** The files may belong to Flink's user, and then remain. */
  @Override
  public void deleteCheckpoints(String federation) {
    mounted(federation).map(Path::toFile).ifPresent(FileUtils::deleteDirectoryQuietly);
  }
}
