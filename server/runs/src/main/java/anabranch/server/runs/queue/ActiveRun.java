// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import anabranch.job.config.ConfigException;
import anabranch.protocol.Internal;
import anabranch.protocol.message.Announcement;
import anabranch.server.flink.FlinkRest;
import anabranch.server.runs.audit.AuditLog;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.host.RunJobs;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.sites.KeyGroups;
import anabranch.server.runs.sites.Outbox;
import anabranch.server.runs.sites.RunTopics;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.FlinkStatus;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.RunStatus.State;
import anabranch.server.runs.watch.JobWatch;
import anabranch.server.runs.watch.RunArchive;
import java.io.IOException;
import java.io.PrintWriter;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.stream.Collectors;
import org.apache.flink.util.ExceptionUtils;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.RetriableException;

/**
 * Moves a run that still has topics through its states. Each step can be repeated, and a state is
 * stored before anything rests on it, so a restarted manager continues where the last one stopped.
 */
@Internal
public final class ActiveRun {
  private static final Duration RETRY = Duration.ofSeconds(5);

  /** For a site to report a decision that it has changed just before a run was resumed. */
  private static final Duration REPORTING = Duration.ofSeconds(10);

  /** For the initial model to be published, and for an offline site to fetch the final one. */
  private static final Duration PATIENCE = Duration.ofDays(1);

  /** Of the job, without a new version in between. */
  private static final int MAX_FAILURES = 3;

  private static final int MAX_NAMES = 5;

  /** What all runs share. */
  public record Context(
      RunHost host,
      RunSettings settings,
      KeyGroups keys,
      ExecutorService threads,
      AuditLog audit,
      PrintWriter out) {}

  private final Run run;
  private final RunStatus status;
  private final Context context;
  private final RunProgress progress = new RunProgress();

  private JobWatch watch;
  private Future<JobWatch.End> watching;
  private Future<RunArchive.Result> archiving;
  private String stored;
  private String printed = "";
  private String awaited = "";
  private String gaveWay = "";
  private long observedAt;
  private long retryAt = System.nanoTime();
  private long completeAt = System.nanoTime();
  private long settledAt = System.nanoTime();
  private long version = -1;
  private int failures;

  public ActiveRun(Run run, Context context) {
    this.run = run;
    this.status = run.status();
    this.context = context;
    this.stored = Documents.encode(status);
  }

  public Run run() {
    return run;
  }

  /** An error delays only this run. */
  public void advance(RunTopics topics) {
    if (isDelayed()) {
      return;
    }
    try {
      topics.admit(run);
      if (status.outcome == null || status.outcome == State.FINISHED) {
        run.current().sites().forEach(site -> status.sites.put(site, topics.stateOf(site, run)));
      }
      if (status.outcome == null) {
        checkMembers(topics);
      }
      switch (status.state) {
        case SUBMITTING -> expireSubmission();
        case QUEUED -> status.problem = "";
        case RUNNING -> followJob();
        case ENDING -> archive();
        case FAILED -> status.problem = status.isSuspended() ? "" : status.problem;
        default -> {}
      }
    } catch (ConfigException e) {
      // A plug-in may be missing after a restart. The run keeps its state but not its slot.
      status.enqueue("");
      retryLater(e);
    } catch (IOException | ExecutionException | RuntimeException e) {
      retryLater(e instanceof ExecutionException ? e.getCause() : e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private boolean isDelayed() {
    return System.nanoTime() - retryAt < 0;
  }

  public void retryLater(Throwable problem) {
    status.problem = Problems.message(problem);
    retryAt = System.nanoTime() + RETRY.toNanos();
  }

  private void expireSubmission() {
    if (isOld(run.definition().submittedAt())) {
      status.end(State.FAILED, "the initial model was never published: submit the run again");
    }
  }

  private static boolean isOld(String time) {
    return Instant.parse(time).plus(PATIENCE).isBefore(Instant.now());
  }

  private void checkMembers(RunTopics topics) throws IOException {
    List<String> absent = new ArrayList<>(run.current().sites());
    int spare = absent.size() - run.current().neededSites();
    List<String> lost =
        run.sitesIn(Outbox.Entry.FAILED, Outbox.Entry.REFUSED, Outbox.Entry.REVOKED);
    boolean isOver =
        watch != null
            && watch.head().filter(head -> head.state() == Announcement.State.FINISHED).isPresent();
    boolean isSettled = status.state != State.SUBMITTING && System.nanoTime() - settledAt > 0;
    if (lost.size() > spare && !isOver && isSettled) {
      boolean isRefused = lost.equals(run.sitesIn(Outbox.Entry.REFUSED));
      status.suspend(
          (isRefused ? "too many sites have refused: " : "too few sites are left: ")
              + describe(lost, status.sites));
      return;
    }
    absent.removeAll(run.sitesIn(Outbox.Entry.READY, Outbox.Entry.RUNNING, Outbox.Entry.FINISHED));
    awaited =
        context
            .keys()
            .advance(run, topics)
            .orElse(absent.size() > spare ? "waiting for " + describe(absent, status.sites) : "");
    if (awaited.isEmpty()) {
      completeAt = System.nanoTime();
    } else if (status.state == State.QUEUED) {
      status.reason = awaited;
    } else if (watch != null
        && !isOver
        && watch.endangersRound(Duration.ofNanos(System.nanoTime() - completeAt))) {
      // The time without a job does not count toward the deadline.
      interrupt(awaited);
    }
  }

  private static String describe(Collection<String> sites, Map<String, Outbox.Entry> states) {
    Map<Outbox.Entry, List<String>> alike =
        sites.stream()
            .limit(MAX_NAMES)
            .collect(Collectors.groupingBy(states::get, LinkedHashMap::new, Collectors.toList()));
    return alike.entrySet().stream()
            .map(each -> "%s (%s)".formatted(String.join(", ", each.getValue()), each.getKey()))
            .collect(Collectors.joining(", "))
        + (sites.size() > MAX_NAMES ? " and %d more".formatted(sites.size() - MAX_NAMES) : "");
  }

  /** Whether it lacks only a slot. */
  public boolean isReady() {
    return status.state == State.QUEUED && awaited.isEmpty() && !isDelayed();
  }

  public boolean hasSlot() {
    return status.state == State.RUNNING || watching != null;
  }

  void start() {
    status.start();
    progress.beginTurn(run.sitesIn(Outbox.Entry.RUNNING));
    gaveWay = "";
  }

  /** Says why a ready run has not started. */
  void awaitSlot(String why) {
    status.reason = gaveWay.isEmpty() ? why : why + "; " + gaveWay;
  }

  /** Whether it has waited too long for slots that other runs have at its sites. */
  boolean isCrowdedOut() {
    return watch != null && status.state == State.RUNNING && progress.isCrowdedOut();
  }

  /** Gives up the slot if the run cannot use it. It resumes from its checkpoint later. */
  void yieldIfStalled() {
    if (watch != null && status.state == State.RUNNING && progress.isStalled()) {
      gaveWay =
          "it gave way while it made no progress"
              + (status.reason.isEmpty() ? "" : " (%s)".formatted(status.reason));
      watch.request(State.QUEUED, gaveWay);
    }
  }

  /** Has its job cancelled, if it has one. It returns to the queue with its checkpoint. */
  public void interrupt(String why) {
    if (status.state == State.RUNNING) {
      status.interruption = why;
    }
  }

  /**
   * @param savepoint from which a suspended run's job starts instead of its checkpoint, or null
   * @throws IllegalArgumentException if its state rules that out
   */
  public void requireResumable(List<String> without, String savepoint) {
    Problems.require(
        status.state != State.ENDING,
        "run %d is storing its results: try again in a moment",
        run.id());
    Problems.require(
        status.isSuspended()
            || savepoint == null
                && !without.isEmpty()
                && List.of(State.QUEUED, State.RUNNING).contains(status.state),
        "run %d is %s, and only a suspended run can be resumed%s",
        run.id(),
        status.paused ? "paused" : status.state.name().toLowerCase(Locale.ROOT),
        status.paused ? ": use " + resumeCommand() : "");
  }

  /**
   * Queues a suspended run again. With sites to leave out, the run may also be waiting for them.
   *
   * @param who asks for it
   */
  public void resume(List<String> without, String who) throws IOException {
    context
        .audit()
        .record(
            who,
            "resumed",
            run.id(),
            without.isEmpty() ? "" : "without " + String.join(", ", without));
    status.leftOut.addAll(without);
    if (status.isSuspended()) {
      status.resume();
      settledAt = System.nanoTime() + REPORTING.toNanos();
      failures = 0;
      retryAt = System.nanoTime();
    } else {
      interrupt("it restarts without " + String.join(", ", without));
    }
    status.outdated.removeAll(status.leftOut);
    status.leftOut.forEach(site -> status.sites.put(site, new Outbox.Entry("left out", "")));
    // It is not ready until its sites have been checked again.
    awaited = "waiting for the sites";
  }

  public RunJobs.Owner owner() {
    // As a job shows them in Flink.
    return run.owner(context.settings().server().publicSettings().get("kafka.bootstrap-servers"));
  }

  private void followJob() throws IOException, ConfigException, InterruptedException {
    if (watching == null && status.interruption != null) {
      // A job on another cluster may have outlived the last watch.
      JobWatch.End end = new JobWatch.End(State.QUEUED, status.interruption);
      RunJobs.Owner owner = owner();
      watching =
          context
              .threads()
              .submit(
                  () -> {
                    context.host().jobs().cancel(owner);
                    return end;
                  });
    } else if (watching == null) {
      if (!status.serverReleases.contains(context.host().release())) {
        status.serverReleases.add(context.host().release());
      }
      Map<String, String> settings =
          context.settings().ofJob(run.current(), context.keys().openers(run));
      watch =
          new JobWatch(
              run,
              owner(),
              context.host(),
              settings,
              text -> context.out().printf("warning  run %d: %s%n", run.id(), text));
      watching = context.threads().submit(watch);
      observedAt = System.nanoTime();
    }
    // Read first, so that the watch's last status is taken before its end.
    boolean isDone = watching.isDone();
    if (watch != null) {
      watch.flink().ifPresent(newest -> status.flink = newest.after(status.flink));
      observe();
      watch.head().ifPresent(this::take);
      if (status.interruption != null) {
        watch.request(State.QUEUED, status.interruption);
      }
    }
    if (!isDone) {
      return;
    }
    try {
      JobWatch.End end = watching.get();
      if (end.state() == State.QUEUED) {
        status.interruption = null;
        status.leaveJob();
        status.enqueue(end.reason());
      } else if (end.state() == State.FAILED) {
        status.suspend(end.reason());
      } else {
        // The sites end a statistics run through a stop rule that the operator has not set.
        boolean hasTotals =
            end.state() == State.FINISHED
                && !run.definition().task().equals(RunDefinition.TRAINING)
                && end.reason().endsWith("stop.target");
        status.end(end.state(), hasTotals ? "the totals are complete" : end.reason());
      }
    } catch (ExecutionException e) {
      takeFailure(e.getCause());
    } finally {
      watch = null;
      watching = null;
    }
  }

  private void takeFailure(Throwable failure) {
    Optional<FlinkRest.RefusedException> refusal =
        ExceptionUtils.findThrowable(failure, FlinkRest.RefusedException.class);
    if (refusal.isPresent() && refusal.get().isBadRequest()) {
      status.flink = FlinkStatus.of("FAILED", refusal.get().trace(), System.currentTimeMillis(), 0);
    }
    status.flink = status.flink == null ? null : status.flink.leftAs(FlinkStatus.UNKNOWN);
    boolean isOutage =
        failure instanceof IOException
            || failure instanceof KafkaException
            || ExceptionUtils.findThrowable(failure, RetriableException.class).isPresent();
    failures += isOutage ? 0 : 1;
    if (failures >= MAX_FAILURES) {
      status.problem = "";
      status.suspend(Problems.message(failure));
    } else {
      retryLater(failure);
    }
  }

  private void observe() {
    RunDefinition current = run.current();
    Map<String, Outbox.Entry> sites = new HashMap<>(status.sites);
    sites.keySet().removeAll(status.leftOut);
    long now = System.nanoTime();
    progress.observe(
        new RunProgress.Observation(
            watch.activity(), !awaited.isEmpty(), sites, current.neededSites(), watch.checkIns()),
        Duration.ofNanos(now - observedAt));
    observedAt = now;
  }

  private void take(Announcement head) {
    if (head.modelVersion() > version) {
      failures = 0;
      progress.completeRound();
    }
    version = head.modelVersion();
    status.problem = "";
    // The job waits briefly before most rounds, which is not worth a line.
    boolean isIdle = awaited.isEmpty() && watch.idle().compareTo(RETRY) > 0;
    // The job does not know that it belongs to a submitted run.
    status.reason =
        isIdle ? head.displayedReason().replace("'./anabranch resume'", resumeCommand()) : awaited;
    Map<String, Outbox.Entry> starting = progress.awaited();
    if (!starting.isEmpty() && watch.checkIns() != null) {
      String note = "waiting for " + describe(starting.keySet(), starting);
      boolean isPaused = head.state() == Announcement.State.PAUSED && !status.reason.isEmpty();
      status.reason = isPaused ? status.reason + "; " + note : note;
    }
    watch
        .flink()
        .map(FlinkStatus::trouble)
        .filter(text -> !text.isEmpty())
        .ifPresent(text -> status.reason = text);
  }

  private String resumeCommand() {
    return "'anabranch resume --run %d'".formatted(run.id());
  }

  private void archive() throws ExecutionException, InterruptedException {
    if (watching != null && !watching.isDone()) {
      if (watch != null) {
        watch.request(status.outcome, status.reason);
      }
      return;
    }
    watch = null;
    watching = null;
    if (archiving == null) {
      boolean started = status.startedAt != null;
      RunJobs.Owner owner = owner();
      boolean wanted = started && !status.deleted;
      archiving =
          context
              .threads()
              .submit(
                  () -> {
                    if (started) {
                      context.host().jobs().cancel(owner);
                    }
                    return wanted ? new RunArchive(run, context.host().admin()).store() : null;
                  });
    }
    if (archiving.isDone()) {
      Future<RunArchive.Result> done = archiving;
      archiving = null;
      status.result = done.get();
      status.leaveJob();
      status.state = status.outcome;
      status.problem = "";
      status.endedAt = Instant.now().toString();
      if (status.state != State.FINISHED) {
        run.sitesIn(Outbox.Entry.READY, Outbox.Entry.RUNNING)
            .forEach(site -> status.sites.put(site, new Outbox.Entry("stopped", "")));
      }
    }
  }

  /** Whether nobody needs its topics any more. */
  public boolean canBeReleased() {
    return status.hasEnded()
        && !status.isSuspended()
        && !isDelayed()
        && (status.deleted
            || status.state != State.FINISHED
            || isOld(status.endedAt)
            || run.sitesIn(Outbox.Entry.READY, Outbox.Entry.RUNNING, Outbox.Entry.OFFLINE)
                .isEmpty());
  }

  /** Stores and prints the status if it has changed. */
  public void save() throws IOException {
    String current = Documents.encode(status);
    if (!current.equals(stored)) {
      run.save();
      stored = current;
    }
    String detail = status.problem.isEmpty() ? status.reason : status.problem + "; retrying";
    String line =
        status.isSuspended()
            ? "suspended: %s; 'anabranch run resume %d' continues it until %s"
                .formatted(detail, run.id(), status.resumableUntil)
            : status.state.name().toLowerCase(Locale.ROOT)
                + (detail.isEmpty() ? "" : ": " + detail);
    boolean isBrief = status.state == State.SUBMITTING || status.state == State.ENDING;
    if (!line.equals(printed) && !(isBrief && status.problem.isEmpty())) {
      context.out().printf("run %-4d %s%n", run.id(), line.replaceAll("\\p{C}", " "));
      printed = line;
    }
  }

  /** Stops watching without changing the stored state. */
  public void detach() {
    if (watch != null) {
      watch.request(State.RUNNING, "");
    }
  }
}
