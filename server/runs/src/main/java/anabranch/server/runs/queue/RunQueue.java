// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import static anabranch.server.runs.store.Problems.require;

import anabranch.job.config.ConfigException;
import anabranch.protocol.Internal;
import anabranch.server.runs.host.RunNames;
import anabranch.server.runs.sites.Inbox;
import anabranch.server.runs.sites.Members;
import anabranch.server.runs.sites.Offers;
import anabranch.server.runs.store.Labels;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunEvent;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.RunStatus.State;
import anabranch.server.runs.store.RunStorage;
import anabranch.server.runs.store.Submission;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;

/**
 * The durable queue of runs. It starts those whose sites are ready, in the order of submission.
 *
 * <p>Any thread may give it a command, and one thread calls {@link #step}. Whoever holds its lock
 * uses only the run store: no broker, no Flink and no other file.
 */
@Internal
public final class RunQueue {
  public static final String DRAINED =
      "the server is drained, and starts no run until 'anabranch run drain --undo'";

  private static final long BUSY_MILLIS = 50;
  private static final long IDLE_MILLIS = 500;
  private static final Duration BUSY_AFTER_CHANGE = Duration.ofSeconds(5);

  /**
   * What admitting a run's members has given: its keys, or else a problem.
   *
   * @param run as it was then
   */
  private record Admission(Run run, Members.Keys keys, String problem) {}

  /**
   * @param all the runs after a step
   * @param done those whose topics nobody needs any more
   */
  private record Outcome(List<Run> all, List<Run> done) {}

  private final QueueContext context;
  private final RunStorage store;
  private final Members members;
  private final Map<Integer, ActiveRun> active = new TreeMap<>();

  /** By the id of each run whose model this server is publishing. */
  private final Map<Integer, CompletableFuture<String>> interruptions = new TreeMap<>();

  /** Taken before the queue's lock. Two resumptions could each leave enough sites, but not both. */
  private final Object resuming = new Object();

  /** The id of the stored run whose topics are being created, or 0. */
  private int creating;

  private long changedAt;
  private boolean isWoken;
  private volatile boolean hasRuns;
  private volatile boolean isClosed;

  /** Continues the stored runs of one server, and discards the submissions that were cut off. */
  public RunQueue(QueueContext context, RunNames names) throws IOException {
    this.context = context;
    this.store = context.store();
    this.members = context.members();
    this.changedAt = context.clock().nanos();
    for (Run run : store.all(context::warn)) {
      hasRuns = true;
      if (run.status().isReleased()) {
        continue;
      }
      if (run.topics().equals(names.of(run.id()))) {
        active.put(run.id(), new ActiveRun(run, context));
      } else {
        context.warn(
            "run %d is ignored, because %s belongs to another federation"
                .formatted(run.id(), run.definition().federation()));
      }
    }
    for (Run run : runs()) {
      if (run.isTentative()) {
        delete(run.id(), Researcher.SERVER);
      }
    }
  }

  /** Whether the server has ever had a run. */
  public boolean hasRuns() {
    return hasRuns;
  }

  public boolean isClosed() {
    return isClosed;
  }

  public void requireOpen() {
    if (isClosed) {
      throw new IllegalStateException("the server is stopping");
    }
  }

  /** Those that still have topics. */
  public synchronized List<Run> runs() {
    return active.values().stream().map(ActiveRun::run).toList();
  }

  /** What a submitter should know. */
  public List<String> warnings() {
    return store.isDrained() ? List.of(DRAINED) : List.of();
  }

  /**
   * @param researcher who wants to submit a run; null for the operator
   */
  public void requireRoom(Researcher researcher) {
    QueueLimits.requireRoom(runs(), store.freeBytes(), researcher);
  }

  /** Stores a run, which {@link #activate} must follow. */
  public synchronized Run create(RunDefinition definition, Submission request, Labels labels)
      throws IOException {
    requireOpen();
    Run run = store.create(definition, request, labels);
    creating = run.id();
    return run;
  }

  /** Sites are offered a run only once it has topics. A run that is not whole is discarded. */
  public synchronized void activate(Run run, boolean isWhole) throws IOException {
    creating = 0;
    hasRuns = true;
    ActiveRun added = new ActiveRun(run, context);
    active.put(run.id(), added);
    wake();
    if (!isWhole) {
      added.apply(new RunEvent.Deleted(named(Researcher.SERVER)));
      added.save();
    } else if (run.definition().sharesJob()) {
      // It has no model to wait for.
      added.commit(new RunEvent.Enqueued());
    }
  }

  /** Gives the message for its submitter if a run is stopped or deleted before it is queued. */
  public synchronized CompletableFuture<String> interruptionOf(int id) throws IOException {
    RunStatus status = statusOf(id);
    return status.outcome() == null
        ? interruptions.computeIfAbsent(id, key -> new CompletableFuture<>())
        : CompletableFuture.completedFuture(interruption(id, status));
  }

  private static String interruption(int id, RunStatus status) {
    return "run %d has ended during its submission: %s".formatted(id, status.reason().text());
  }

  public synchronized void enqueue(int id) throws IOException {
    RunStatus status = statusOf(id);
    require(status.outcome() == null, "%s", interruption(id, status));
    commit(id, new RunEvent.Enqueued());
  }

  public synchronized void stop(int id, String who) throws IOException {
    RunStatus status = statusOf(id);
    if (status.outcome() == null || status.resumableUntil() != null) {
      context.audit().record(who, "stopped", id, "");
      commit(id, new RunEvent.Stopped(named(who)));
    }
  }

  public synchronized void delete(int id, String who) throws IOException {
    RunStatus status = statusOf(id);
    require(
        status.outcome() != null || status.startedAt() == null,
        "run %d is in progress: stop it first with 'anabranch run stop %1$d'",
        id);
    if (!status.isDeleted()) {
      String detail = who.equals(Researcher.SERVER) ? "its submission has failed" : "";
      context.audit().record(who, "deleted", id, detail);
    }
    if (status.isReleased()) {
      store.delete(store.get(id));
    } else {
      commit(id, new RunEvent.Deleted(named(who)));
    }
  }

  /**
   * Continues a run that is suspended, refused or paused, or that waits for the sites to leave out.
   *
   * @param savepoint from which a suspended run's job starts instead of its checkpoint, or null
   * @param researcher null for the operator
   */
  public void resume(int id, List<String> without, String savepoint, Researcher researcher)
      throws IOException, ConfigException {
    synchronized (resuming) {
      Run run = resumable(id, savepoint, researcher);
      if (!without.isEmpty()) {
        context.viability().requireWithout(run, without);
      }
      boolean isPaused = context.jobs().isPaused(run);
      boolean isRequeued = run.status().isSuspended() || !without.isEmpty();
      require(
          isRequeued || isPaused,
          "run %d is %s, and only a suspended or paused run can be resumed",
          id,
          run.status().state().name().toLowerCase(Locale.ROOT));
      if (savepoint != null) {
        context.jobs().startNextFrom(savepoint, run);
      }
      String who = researcher == null ? Researcher.OPERATOR : researcher.name();
      String detail = without.isEmpty() ? "" : "without " + String.join(", ", without);
      context.audit().record(who, "resumed", id, detail);
      if (isPaused) {
        context.jobs().endPause(run);
      }
      if (isRequeued) {
        requeue(id, without, savepoint, researcher);
      }
    }
  }

  private synchronized void requeue(
      int id, List<String> without, String savepoint, Researcher researcher) throws IOException {
    resumable(id, savepoint, researcher);
    active.get(id).resume(without);
    wake();
  }

  private synchronized Run resumable(int id, String savepoint, Researcher researcher)
      throws IOException {
    RunStatus status = statusOf(id);
    require(
        status.state() != State.ENDING, "run %d is storing its results: try again in a moment", id);
    require(
        !status.hasEnded() || status.isSuspended(),
        "run %d has ended for good. To continue from its model, submit it again with --from %1$d",
        id);
    require(
        status.isSuspended() || savepoint == null && status.state() != State.SUBMITTING,
        "run %d is %s, and only a suspended run can be resumed%s",
        id,
        status.phase(),
        savepoint == null ? "" : " from a savepoint");
    require(
        status.reason().code() != Reason.Code.OLDER_QUESTION,
        "run %d must be asked again, which 'anabranch run resume %1$d' of this release does",
        id);
    if (researcher != null && status.isRefused()) {
      QueueLimits.requirePlace(runs(), researcher);
    }
    return active.get(id).run();
  }

  /** Starts or ends a drain. Returns the runs that still use the clusters. */
  public synchronized List<Integer> drain(boolean wanted) throws IOException {
    store.setDrained(wanted);
    if (wanted) {
      context.jobs().endIdle();
    }
    wake();
    return active.values().stream()
        .filter(each -> each.hasSlot() || each.status().state() == State.ENDING)
        .map(each -> each.run().id())
        .toList();
  }

  private static String named(String who) {
    return Researcher.mayBeNamed(who) ? who : "the " + who;
  }

  /** Gives up the lock while the run's topics are being created. */
  private RunStatus statusOf(int id) throws IOException {
    try {
      while (creating != 0 && creating == id) {
        wait();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while run %d was being created".formatted(id));
    }
    RunStatus status = (active.containsKey(id) ? active.get(id).run() : store.get(id)).status();
    require(
        status.isReleased() || active.containsKey(id),
        "the server has ignored run %d since its start: see its output",
        id);
    return status;
  }

  private void commit(int id, RunEvent event) throws IOException {
    ActiveRun changed = active.get(id);
    changed.commit(event);
    CompletableFuture<String> submitter = interruptions.remove(id);
    if (submitter != null && changed.status().outcome() != null) {
      submitter.complete(interruption(id, changed.status()));
    }
    wake();
  }

  /** Has the next step follow at once. */
  public synchronized void wake() {
    changedAt = context.clock().nanos();
    isWoken = true;
    notifyAll();
  }

  /** Waits until the next step is due. */
  public synchronized void awaitStep() throws InterruptedException {
    if (!isWoken) {
      // One change usually leads to the next, whereas a run may wait or train for days.
      boolean isBusy = context.clock().nanos() - changedAt < BUSY_AFTER_CHANGE.toNanos();
      wait(isBusy ? BUSY_MILLIS : IDLE_MILLIS);
    }
    isWoken = false;
  }

  /**
   * Asks the members, advances every run, and tells the members. Only the middle part holds the
   * lock.
   *
   * @return the runs afterwards, including those that it has released
   */
  public List<Run> step() throws IOException {
    List<Run> known = runs();
    if (known.isEmpty()) {
      return known;
    }
    members.refresh(known);
    Outcome outcome = advance(known, due(known).stream().map(this::admit).toList());
    // Sites drop a run before its topics go, also if the server crashes in between.
    List<Run> offered = new ArrayList<>(outcome.all());
    offered.removeAll(outcome.done());
    Map<String, Inbox> inboxes =
        Offers.of(
            offered,
            members.addressed(),
            members::group,
            context.researchers().get(),
            context.jobs()::turnOf);
    for (Map.Entry<String, Inbox> each : inboxes.entrySet()) {
      if (members.send(each.getKey(), each.getValue())) {
        wake();
      }
    }
    outcome.done().forEach(this::release);
    return outcome.all();
  }

  private synchronized List<Run> due(List<Run> runs) {
    return runs.stream().filter(run -> !active.get(run.id()).isDelayed()).toList();
  }

  private Admission admit(Run run) {
    try {
      return new Admission(run, members.admit(run), null);
    } catch (IOException | RuntimeException e) {
      return new Admission(run, null, Problems.message(e));
    }
  }

  private synchronized Outcome advance(List<Run> known, List<Admission> admissions)
      throws IOException {
    requireOpen();
    for (Admission admission : admissions) {
      ActiveRun each = active.get(admission.run().id());
      // After a command, the run may have other members. The next step admits those.
      if (each.run() != admission.run()) {
        continue;
      }
      if (admission.problem() == null) {
        each.advance(admission.keys());
      } else {
        each.advanceWithoutMembers(admission.problem());
      }
    }
    schedule();
    List<ActiveRun> all = known.stream().map(run -> active.get(run.id())).toList();
    for (ActiveRun each : all) {
      each.save();
    }
    return new Outcome(
        all.stream().map(ActiveRun::run).toList(),
        all.stream().filter(ActiveRun::canBeReleased).map(ActiveRun::run).toList());
  }

  private void schedule() {
    if (store.isDrained()) {
      context.jobs().endIdle();
      for (ActiveRun each : active.values()) {
        each.apply(new RunEvent.Interrupted(DRAINED));
        if (each.isReady()) {
          each.apply(new RunEvent.Waiting(new Reason(Reason.Code.DRAINED, DRAINED)));
        }
      }
    } else if (new Scheduler(context.maxRuns(), site -> members.report(site).maxRuns())
        .schedule(active.values())) {
      wake();
    }
  }

  private void release(Run run) {
    try {
      members.release(run);
      context.jobs().deleteCheckpoints(run);
      forget(run.id());
    } catch (IOException | RuntimeException e) {
      synchronized (this) {
        active.get(run.id()).retryLater(Problems.message(e));
      }
    }
  }

  private synchronized void forget(int id) throws IOException {
    ActiveRun each = active.get(id);
    if (each.status().isDeleted()) {
      store.delete(each.run());
    } else {
      each.commit(new RunEvent.Released());
    }
    active.remove(id);
  }

  /** Otherwise the stored runs would look healthy for as long as Kafka is away. */
  public synchronized void showOutage(String problem) {
    for (ActiveRun each : active.values()) {
      if (!isClosed && !each.status().hasEnded()) {
        each.apply(new RunEvent.Troubled("the server is held up: " + problem));
        try {
          each.save();
        } catch (IOException e) {
          // The disk may be what has failed, and the warning has said so.
          return;
        }
      }
    }
  }

  /** Unfinished runs stay as they are stored, and resume with the next queue. */
  public synchronized void close() {
    isClosed = true;
    active.values().forEach(ActiveRun::detach);
    wake();
  }
}
