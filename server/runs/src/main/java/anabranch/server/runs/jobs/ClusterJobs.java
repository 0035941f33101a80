// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.jobs;

import anabranch.job.FlinkPaths;
import anabranch.job.Main;
import anabranch.job.config.ConfigException;
import anabranch.job.config.References;
import anabranch.job.config.Secrets;
import anabranch.job.sums.SumsJob;
import anabranch.protocol.Internal;
import anabranch.server.flink.FlinkRest;
import anabranch.server.runs.host.RunJobs;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.store.FlinkStatus;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import org.apache.flink.util.FileUtils;

/**
 * Runs jobs on a Flink session cluster through its REST API. A job is found by its run's uid, so a
 * restarted manager never submits a second one.
 *
 * @param checkpointRoot below which each run has a directory
 * @param plugins jars that are uploaded with the job jar
 * @param unanswered by a run's uid, the job id of a submission that Flink may still be working on.
 *     The next attempt repeats it, so that Flink accepts only one of the two
 */
@Internal
public record ClusterJobs(
    FlinkRest flink,
    Path jar,
    String checkpointRoot,
    List<Path> plugins,
    Map<String, String> unanswered)
    implements RunJobs {
  private static final Duration CANCEL_PATIENCE = Duration.ofMinutes(1);
  private static final Duration SLOT_PATIENCE = Duration.ofSeconds(10);

  /** A submission that fails with one of these may succeed later. */
  private static final Pattern OUTAGE =
      Pattern.compile(
          "\\b(Timeout|SocketTimeout|Connect|Disconnect|UnknownHost|NoRouteToHost|NoResourceAvailable|DuplicateJobSubmission)Exception\\b");

  public ClusterJobs(FlinkRest flink, Path jar, String checkpointRoot, List<Path> plugins) {
    this(flink, jar, checkpointRoot, plugins, new ConcurrentHashMap<>());
  }

  @Override
  public Job start(Map<String, String> settings, Owner run, boolean hasBegun)
      throws IOException, InterruptedException {
    Map<String, String> login = login(settings);
    Optional<String> job = newestJob(run);
    if (job.isPresent() && !hasEnded(job.get())) {
      return follow(job.get(), run, login);
    }
    Optional<String> checkpoint = newestCheckpoint(run);
    RunJobs.requireState(checkpoint, hasBegun);
    List<String> arguments = List.of("--set=checkpoint.dir=" + directory(run) + "/checkpoints");
    return follow(submit(run, settings, login, Main.class, arguments, checkpoint), run, login);
  }

  @Override
  public Job startShared(Map<String, String> settings, Owner owner, SumsJob job)
      throws IOException {
    Map<String, String> login = login(settings);
    try {
      return follow(
          submit(owner, settings, login, SumsJob.class, job.arguments(), Optional.empty()),
          owner,
          login);
    } finally {
      // The next attempt is another job.
      unanswered.remove(owner.uid());
    }
  }

  private Job follow(String id, Owner run, Map<String, String> login) {
    Secrets secrets = new Secrets(login);
    return new Job() {
      private FlinkStatus last = FlinkStatus.of("INITIALIZING");

      @Override
      public FlinkStatus status() throws IOException, InterruptedException {
        last = statusOf(id, new ClusterCheckpoints(run.checkpoints()), secrets);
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

  /** The Kafka client properties, with the values that their references have here and now. */
  private static Map<String, String> login(Map<String, String> settings) throws IOException {
    try {
      return RunSettings.load(settings).kafka().properties();
    } catch (ConfigException e) {
      // A file with a secret may be being replaced, and the run can wait for it.
      throw new IOException(e.getMessage(), e);
    }
  }

  private static void throwIfOutage(String trace) throws IOException {
    if (OUTAGE.matcher(trace).find()) {
      throw new IOException("the job cannot reach a service: " + FlinkRest.rootCause(trace));
    }
  }

  private FlinkStatus statusOf(String job, ClusterCheckpoints notes, Secrets secrets)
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
            secrets.hideIn(newest.path("stacktrace").asText()),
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

  /** Flink ignores its own default for an uploaded jar, and takes 1. */
  private Optional<Integer> defaultParallelism() {
    try {
      return flink
          .get("/jobmanager/config")
          .valueStream()
          .filter(entry -> entry.path("key").asText().equals("parallelism.default"))
          .map(entry -> entry.path("value").asInt(1))
          .filter(value -> value > 0)
          .findFirst();
    } catch (IOException e) {
      // A proxy may hide the cluster's settings. An outage also fails the upload.
      return Optional.empty();
    }
  }

  private String submit(
      Owner run,
      Map<String, String> settings,
      Map<String, String> login,
      Class<?> entry,
      List<String> arguments,
      Optional<String> checkpoint)
      throws IOException {
    List<String> all = new ArrayList<>();
    Map<String, String> resolved = new TreeMap<>(settings);
    login.forEach(
        (name, value) -> resolved.put("kafka.properties." + name, References.quote(value)));
    RunSettings.lines(resolved).forEach(line -> all.add("--set=" + line));
    all.addAll(arguments);
    Map<String, Object> body = new HashMap<>();
    body.put(
        "jobId", unanswered.computeIfAbsent(run.uid(), uid -> new OwnJobs(flink, run).newId()));
    checkpoint.ifPresent(path -> body.put("savepointPath", path));
    defaultParallelism().ifPresent(each -> body.put("parallelism", each));
    try {
      String job = flink.submit(jar, plugins, entry.getName(), all, body);
      unanswered.remove(run.uid());
      return job;
    } catch (FlinkRest.RefusedException e) {
      unanswered.remove(run.uid());
      FlinkRest.RefusedException refusal = e.without(new Secrets(login));
      if (e.isBadRequest() && !OUTAGE.matcher(e.trace()).find()) {
        throw new IllegalStateException(refusal.getMessage(), refusal);
      }
      throw refusal;
    }
  }

  private Optional<String> newestJob(Owner run) throws IOException {
    Optional<String> job = new OwnJobs(flink, run).newest(mounted(run));
    job.ifPresent(id -> unanswered.remove(run.uid(), id));
    return job;
  }

  private String stateOf(String job) throws IOException {
    return flink.get("/jobs/" + job + "/status", "status").path("status").asText();
  }

  private boolean hasEnded(String job) throws IOException {
    return FlinkStatus.ENDED.contains(stateOf(job));
  }

  /** Call this while the run has no running job. */
  private Optional<String> newestCheckpoint(Owner run) throws IOException, InterruptedException {
    ClusterCheckpoints notes = new ClusterCheckpoints(run.checkpoints());
    Optional<Path> mounted = mounted(run);
    Optional<String> job = newestJob(run);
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
  public void startNextFrom(String savepoint, Owner run) throws IOException {
    new ClusterCheckpoints(run.checkpoints()).prefer(savepoint, newestJob(run).orElse(""));
  }

  private String directory(Owner run) {
    String name = run.legacy() == null ? run.federation() + "-" + run.uid() : run.federation();
    return checkpointRoot.replaceFirst("/+$", "") + "/" + name;
  }

  /** The run's directory, if it is on a file system that this machine shares with the cluster. */
  private Optional<Path> mounted(Owner run) {
    return Optional.of(directory(run))
        .filter(path -> path.startsWith("file:") || path.startsWith("/"))
        .map(FlinkPaths::toLocal)
        .filter(Files::isDirectory);
  }

  @Override
  public void cancel(Owner run) throws IOException, InterruptedException {
    Optional<String> job = newestJob(run);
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
    newestCheckpoint(run);
  }

  /** The files may belong to Flink's user, and then remain. */
  @Override
  public void deleteCheckpoints(Owner run) {
    mounted(run).map(Path::toFile).ifPresent(FileUtils::deleteDirectoryQuietly);
  }
}
