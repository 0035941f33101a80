// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.queue;

import anabranch.cli.doctor.FlinkRest;
import anabranch.job.FlinkPaths;
import anabranch.local.LocalFlink;
import anabranch.protocol.Internal;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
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
  private static final Set<String> ENDED = Set.of("FINISHED", "FAILED", "CANCELED");
  private static final Duration CANCEL_PATIENCE = Duration.ofMinutes(1);

  /** Flink forgets a job an hour after its end, and a suspended run may wait for longer. */
  private record LastCheckpoint(String path) {}

  @Override
  public Job start(Map<String, String> settings, Path checkpoints, boolean hasBegun)
      throws IOException {
    String federation = settings.get("federation");
    Optional<String> job = newestJob(federation);
    String id =
        job.isPresent() && !hasEnded(job.get())
            ? job.get()
            : submit(settings, newestCheckpoint(federation, checkpoints), hasBegun);
    return new Job() {
      @Override
      public void requireHealth() throws IOException {
        if (hasEnded(id)) {
          String trace =
              flink
                  .get("/jobs/" + id + "/exceptions")
                  .at("/exceptionHistory/entries/0/stacktrace")
                  .asText();
          throw new IllegalStateException("the job has ended: " + FlinkRest.rootCause(trace));
        }
      }

      @Override
      public void close() {}
    };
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
      if (e.isBadRequest()) {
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

  private boolean hasEnded(String job) throws IOException {
    return ENDED.contains(flink.get("/jobs/" + job + "/status").path("status").asText());
  }

  /** Call this while the federation has no running job. */
  private Optional<String> newestCheckpoint(String federation, Path notes) throws IOException {
    Optional<Path> mounted = mounted(federation);
    if (mounted.isPresent()) {
      return LocalFlink.newestCheckpoint(mounted.get());
    }
    Path file = Files.createDirectories(notes).resolve("last.json");
    Optional<String> job = newestJob(federation);
    if (job.isPresent()) {
      String path = lastCheckpointOf(job.get());
      if (!path.isEmpty()) {
        Documents.write(file, new LastCheckpoint(path));
      }
    }
    return Files.exists(file)
        ? Optional.of(Documents.read(file, LastCheckpoint.class).path())
        : Optional.empty();
  }

  private String lastCheckpointOf(String job) throws IOException {
    // Flink caches a job's details for some seconds, in which they may name a deleted checkpoint.
    JsonNode details = flink.get("/jobs/" + job);
    long cached = flink.get("/config").path("refresh-interval").asLong();
    if (details.path("end-time").asLong() < 0
        || details.path("now").asLong() < details.path("end-time").asLong() + cached) {
      throw new IOException("waiting for Flink to report the job's last checkpoint");
    }
    return details.path("vertices").isEmpty()
        ? ""
        : flink.get("/jobs/" + job + "/checkpoints").at("/latest/completed/external_path").asText();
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
      if (mounted(federation).isEmpty()) {
        Thread.sleep(flink.get("/config").path("refresh-interval").asLong());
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
