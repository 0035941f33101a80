// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import anabranch.job.config.ConfigException;
import anabranch.server.runs.jobs.JobFailure;
import anabranch.server.runs.sites.Member;
import anabranch.server.runs.sites.Members;
import anabranch.server.runs.store.OpenRound;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Provenance;
import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunEvent;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.RunStatus.State;
import anabranch.server.runs.store.SiteState;
import anabranch.server.runs.store.SiteState.Kind;
import anabranch.server.runs.watch.Watch;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Turns what the members and the job report into the events of a run that still has topics. Each
 * step can be repeated, and a state is stored before anything rests on it, so a restarted manager
 * continues where the last one stopped. The queue's lock guards this, and nothing here waits for a
 * cluster.
 */
final class ActiveRun {
  private static final Duration RETRY = Duration.ofSeconds(5);

  /** For a site to report a decision that it has changed just before a run was resumed. */
  private static final Duration REPORTING = Duration.ofSeconds(10);

  /** After the last sum. A later report is still stored. */
  private static final Duration PROVENANCE = Duration.ofSeconds(2);

  /** For the initial model to be published, and for an offline site to fetch the final one. */
  private static final Duration PATIENCE = Duration.ofDays(1);

  /** Of the job, without a new version in between. */
  private static final int MAX_FAILURES = 3;

  private static final Reason UNCHECKED =
      new Reason(Reason.Code.AWAITING_SITES, "waiting for the sites");

  private final QueueContext context;
  private final RunClock clock;
  private final RunLog log;
  private final RunProgress progress = new RunProgress();

  private Run run;
  private RunStatus stored;
  private RunStatus shown;
  private Watch watch;
  private Future<?> cancelling;
  private Future<RunEvent.Archived> archiving;

  /** A job on another cluster outlives its watch, and keeps the slot until it is cancelled. */
  private boolean mayHaveJob;

  /** Why the run goes back to the queue once its job is cancelled, or null. */
  private String misconfiguration;

  private Reason awaited = UNCHECKED;
  private String gaveWay = "";
  private long observedAt;
  private long retryAt;
  private long completeAt;
  private long settledAt;
  private long version = -1;
  private int failures;

  ActiveRun(Run run, QueueContext context) {
    this.run = run;
    this.stored = run.status();
    this.context = context;
    this.clock = context.clock();
    this.log = new RunLog(context.out());
    mayHaveJob =
        stored.startedAt() != null
            && (stored.state() == State.RUNNING || stored.state() == State.ENDING);
    retryAt = clock.nanos();
    observedAt = retryAt;
    completeAt = retryAt;
    settledAt = retryAt;
  }

  Run run() {
    return run;
  }

  RunStatus status() {
    return run.status();
  }

  /** The change is stored by the next {@link #save}. */
  void apply(RunEvent event) {
    run = run.after(event, clock.now());
  }

  /** Stores a command's change. If that fails, the command has no effect. */
  void commit(RunEvent event) throws IOException {
    Run next = run.after(event, clock.now());
    store(next);
    run = next;
    save();
  }

  /** Stores and prints the status if it has changed. */
  void save() throws IOException {
    store(run);
    if (status() != shown) {
      log.show(run);
      shown = status();
    }
  }

  private void store(Run next) throws IOException {
    if (!next.status().equals(stored)) {
      context.store().saveStatus(next);
      stored = next.status();
    }
  }

  boolean isDelayed() {
    return clock.nanos() - retryAt < 0;
  }

  /** An error delays only this run. */
  void retryLater(String problem) {
    apply(new RunEvent.Troubled(problem));
    retryAt = clock.nanos() + RETRY.toNanos();
  }

  /** Call this once the members have been admitted to the run as it is now. */
  void advance(Members.Keys keys) {
    attempt(() -> {
      checkMembers(keys);
      switch (status().state()) {
        case SUBMITTING -> expireSubmission();
        case QUEUED -> apply(new RunEvent.Troubled(""));
        case RUNNING -> followJob();
        case ENDING -> archive();
        default -> apply(new RunEvent.Troubled(status().isSuspended() ? "" : status().problem()));
      }
    });
  }

  /** A run whose members cannot be admitted starts no job, but can still give up its slot. */
  void advanceWithoutMembers(String problem) {
    attempt(() -> {
      if (status().state() == State.ENDING) {
        archive();
      } else if (status().state() == State.RUNNING
          && (watch != null || status().interruption() != null)) {
        followJob();
      }
    });
    retryLater(problem);
  }

  private interface Step {
    void take() throws IOException, ExecutionException, InterruptedException;
  }

  private void attempt(Step step) {
    try {
      step.take();
    } catch (IOException | ExecutionException | RuntimeException e) {
      retryLater(Problems.message(e instanceof ExecutionException ? e.getCause() : e));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void expireSubmission() {
    if (isOld(run.definition().submittedAt())) {
      String why = "its submission was never completed: submit the run again";
      apply(new RunEvent.Ended(State.FAILED, new Reason(Reason.Code.NEVER_PUBLISHED, why)));
    }
  }

  private boolean isOld(String time) {
    return Instant.parse(time).plus(PATIENCE).isBefore(clock.now());
  }

  private void checkMembers(Members.Keys keys) throws IOException {
    long lostRounds = run.lostRoundsWithNoise();
    readReports();
    if (status().outcome() != null) {
      return;
    }
    if (run.lostRoundsWithNoise() > lostRounds) {
      // The sites wait until their report is acknowledged, so no round is charged too little.
      suspend(
          new Reason(
              Reason.Code.SERVER_RESTORED,
              "the server was restored from a backup, so its ε lacks %d of the rounds that sites have answered"
                  .formatted(run.lostRoundsWithNoise()),
              "resume the run, which charges every site for those rounds, or stop it"));
      return;
    }
    if (keys.group() != null) {
      if (status().group() != null && !status().group().equals(keys.group())) {
        // The confirmations can take days, and the job has the unmasking servers' earlier keys.
        apply(new RunEvent.Interrupted("a key was replaced, so the sites must confirm new keys"));
      }
      apply(new RunEvent.KeysChosen(keys.group()));
    }
    Attendance sites = new Attendance(run);
    Watch.Head head = watch == null ? null : watch.view().head();
    boolean isOver = head != null && head.isOver();
    boolean isSettled = status().state() != State.SUBMITTING && clock.nanos() - settledAt >= 0;
    Reason loss = isSettled && !isOver ? sites.loss() : Reason.NONE;
    if (loss.code() == Reason.Code.REFUSED) {
      context.audit().record(Researcher.SERVER, "refused", run.id(), loss.text());
    }
    if (!loss.isEmpty()) {
      suspend(loss);
      return;
    }
    awaited = sites.awaited();
    if (!keys.awaited().isEmpty() && awaited.code() != Reason.Code.SITE_RUNS_TWICE) {
      awaited = new Reason(Reason.Code.AWAITING_KEYS, keys.awaited());
    }
    if (awaited.isEmpty()) {
      completeAt = clock.nanos();
    } else if (status().state() == State.QUEUED) {
      apply(new RunEvent.Waiting(awaited));
    } else if (watch != null
        && !isOver
        && watch.endangersRound(Duration.ofNanos(clock.nanos() - completeAt))) {
      // The time without a job does not count toward the deadline.
      apply(new RunEvent.Interrupted(awaited.text()));
    }
  }

  private void readReports() {
    boolean isOffered = status().outcome() == null || status().hasCompleted();
    Map<String, SiteState> states = new HashMap<>();
    Set<String> outdated = new HashSet<>();
    Map<String, Long> bytes = new HashMap<>();
    Map<String, Provenance> provenance = new HashMap<>();
    for (String name : run.definition().sites()) {
      Member site = context.members().site(name);
      if (isOffered && !status().leftOut().contains(name)) {
        states.put(name, site.stateIn(run));
        if (site.isOutdatedIn(run)) {
          outdated.add(name);
        }
      }
      Optional.ofNullable(site.report().downloadedBytes().get(run.definition().uid()))
          .filter(count -> count >= 0)
          .ifPresent(count -> bytes.put(name, count));
      Optional.ofNullable(site.provenanceIn(run)).ifPresent(used -> provenance.put(name, used));
    }
    if (isOffered) {
      apply(new RunEvent.SitesSeen(states, outdated));
    }
    if (!bytes.isEmpty() || !provenance.isEmpty()) {
      apply(new RunEvent.UsageSeen(bytes, provenance));
    }
  }

  private void suspend(Reason reason) {
    apply(new RunEvent.Suspended(reason));
  }

  /** Whether it lacks only a slot. */
  boolean isReady() {
    return status().state() == State.QUEUED && awaited.isEmpty() && !isDelayed();
  }

  boolean hasSlot() {
    return status().state() == State.RUNNING || mayHaveJob;
  }

  void start() {
    apply(new RunEvent.Started());
    progress.beginTurn(run.sitesIn(Kind.RUNNING));
    gaveWay = "";
  }

  /** Says why a ready run has not started. */
  void awaitSlot(String why) {
    String text = gaveWay.isEmpty() ? why : why + "; " + gaveWay;
    apply(new RunEvent.Waiting(new Reason(Reason.Code.AWAITING_SLOT, text)));
  }

  /** Whether it has waited too long for slots that other runs have at its sites. */
  boolean isCrowdedOut() {
    return watch != null && status().state() == State.RUNNING && progress.isCrowdedOut();
  }

  /** Gives up the slot if the run cannot use it. It resumes from its checkpoint later. */
  void yieldIfStalled() {
    if (watch != null && status().state() == State.RUNNING && progress.isStalled()) {
      Reason reason = status().reason();
      gaveWay =
          "it gave way while it made no progress"
              + (reason.isEmpty() ? "" : " (" + reason.text() + ")");
      watch.request(new Watch.End(State.QUEUED, new Reason(Reason.Code.AWAITING_SLOT, gaveWay)));
    }
  }

  /**
   * Queues a suspended run again. With sites to leave out, the run may also be waiting for them.
   */
  void resume(List<String> without) throws IOException {
    boolean wasSuspended = status().isSuspended();
    commit(new RunEvent.Resumed(without));
    if (wasSuspended) {
      settledAt = clock.nanos() + REPORTING.toNanos();
      failures = 0;
      misconfiguration = null;
      retryAt = clock.nanos();
    }
    awaited = UNCHECKED;
  }

  private void followJob() throws IOException, ExecutionException, InterruptedException {
    if (watch == null && status().interruption() != null) {
      if (hasCancelledJob()) {
        requeue(interruption());
      }
      return;
    }
    if (watch == null) {
      commit(new RunEvent.Watched(context.release()));
      watch = context.jobs().watch(run);
      mayHaveJob = true;
      observedAt = clock.nanos();
    }
    // Read first, so that the watch's last status is taken before its end.
    Future<Watch.End> end = watch.end();
    boolean isDone = end.isDone();
    observe(watch.view());
    if (status().interruption() != null) {
      watch.request(new Watch.End(State.QUEUED, interruption()));
    }
    if (isDone) {
      watch = null;
      takeEnd(end);
    }
  }

  private Reason interruption() {
    return new Reason(Reason.Code.RESTARTING, status().interruption());
  }

  private boolean hasCancelledJob() throws ExecutionException, InterruptedException {
    if (mayHaveJob) {
      cancelling = Objects.requireNonNullElseGet(cancelling, () -> context.jobs().cancel(run));
      if (cancelling.isDone()) {
        Future<?> done = cancelling;
        cancelling = null;
        done.get();
        mayHaveJob = false;
      }
    }
    return !mayHaveJob;
  }

  private void requeue(Reason reason) {
    apply(new RunEvent.Requeued(reason));
    if (misconfiguration != null) {
      retryLater(misconfiguration);
      misconfiguration = null;
    }
  }

  private void takeEnd(Future<Watch.End> done) throws InterruptedException {
    try {
      Watch.End end = done.get();
      mayHaveJob = end.state() == State.RUNNING;
      switch (end.state()) {
        case QUEUED -> requeue(end.reason());
        case FAILED -> suspend(end.reason());
        case FINISHED -> apply(new RunEvent.Ended(State.FINISHED, end.reason()));
        default -> {}
      }
    } catch (ExecutionException e) {
      takeFailure(e.getCause());
    }
  }

  private void takeFailure(Throwable cause) {
    JobFailure failure = JobFailure.of(cause, clock.now());
    if (cause instanceof ConfigException) {
      // A plug-in may be missing after a restart. The run keeps its state but not its slot.
      misconfiguration = failure.message();
      apply(new RunEvent.Troubled(misconfiguration));
      apply(new RunEvent.Interrupted(misconfiguration));
      return;
    }
    apply(new RunEvent.JobLost(failure.refusal()));
    failures += failure.isOutage() ? 0 : 1;
    if (failures >= MAX_FAILURES) {
      apply(new RunEvent.Troubled(""));
      suspend(new Reason(Reason.Code.JOB_FAILED, failure.message()));
    } else {
      retryLater(failure.message());
    }
  }

  private void observe(Watch.View view) {
    Map<String, SiteState> sites = new HashMap<>(status().sites());
    sites.keySet().removeAll(status().leftOut());
    long now = clock.nanos();
    progress.observe(
        new RunProgress.Observation(
            view.job(), !awaited.isEmpty(), sites, run.current().neededSites(), view.checkIns()),
        Duration.ofNanos(now - observedAt));
    observedAt = now;
    Watch.Head head = view.head();
    Watch.Round open = head == null ? null : head.round();
    OpenRound round =
        open == null
            ? null
            : OpenRound.of(
                open.progress(),
                status().sites(),
                site -> context.members().site(site).isOverdue());
    apply(new RunEvent.JobSeen(view.flink(), head != null && head.isPaused(), round, view.tally()));
    if (head == null) {
      return;
    }
    if (head.version() > version) {
      failures = 0;
      progress.completeRound();
    }
    version = head.version();
    apply(new RunEvent.Troubled(""));
    apply(new RunEvent.Waiting(reasonOf(view, head)));
    if (open != null) {
      log.show(run, open);
    }
  }

  private Reason reasonOf(Watch.View view, Watch.Head head) {
    if (view.job() == Watch.Job.FAILING) {
      return new Reason(Reason.Code.JOB_FAILING, view.flink().trouble());
    }
    Map<String, SiteState> starting = view.checkIns() == null ? Map.of() : progress.awaited();
    Reason sites =
        starting.isEmpty()
            ? awaited
            : new Reason(
                Reason.Code.SITES_LOADING,
                "waiting for " + Attendance.describe(starting.keySet(), starting));
    if (head.isPaused()) {
      return new Reason(
          Reason.Code.PAUSED,
          Stream.of(head.note(), sites.text())
              .filter(text -> !text.isEmpty())
              .collect(Collectors.joining("; ")),
          "continue it with 'anabranch run resume " + run.id() + "'");
    }
    // The job waits briefly before most rounds, which is not worth a line.
    return sites.isEmpty() && head.idle().compareTo(RETRY) > 0 && !head.note().isEmpty()
        ? new Reason(Reason.Code.JOB_WAITING, head.note())
        : sites;
  }

  private void archive() throws IOException, ExecutionException, InterruptedException {
    save();
    if (watch != null && !watch.end().isDone()) {
      watch.request(new Watch.End(status().outcome(), status().reason()));
      return;
    }
    watch = null;
    if (!hasCancelledJob() || awaitsProvenance()) {
      return;
    }
    archiving = Objects.requireNonNullElseGet(archiving, () -> context.jobs().archive(run));
    if (archiving.isDone()) {
      Future<RunEvent.Archived> done = archiving;
      archiving = null;
      apply(done.get());
    }
  }

  /** A short question can be complete before its sites have reported which data they have read. */
  private boolean awaitsProvenance() {
    return run.definition().sharesJob()
        && status().hasCompleted()
        && clock.nanos() - observedAt < PROVENANCE.toNanos()
        && !status().provenance().keySet().containsAll(run.sitesIn(Kind.READY, Kind.RUNNING));
  }

  /** Whether nobody needs its topics any more. */
  boolean canBeReleased() {
    RunStatus status = status();
    return status.hasEnded()
        && !status.isSuspended()
        && !isDelayed()
        && (status.isDeleted()
            || !status.hasCompleted()
            || run.sitesIn(Kind.READY, Kind.RUNNING, Kind.OFFLINE).isEmpty()
            || isOld(status.endedAt()));
  }

  /** Stops watching without changing the stored state. */
  void detach() {
    if (watch != null) {
      watch.request(new Watch.End(State.RUNNING, Reason.NONE));
    }
  }
}
