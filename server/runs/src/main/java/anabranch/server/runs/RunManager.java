// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs;

import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.security.Role;
import anabranch.protocol.Internal;
import anabranch.server.dashboard.Dashboard;
import anabranch.server.runs.admission.RunAdmission;
import anabranch.server.runs.admission.RunIntake;
import anabranch.server.runs.admission.RunSources;
import anabranch.server.runs.audit.AuditLog;
import anabranch.server.runs.gateway.ResearcherGateway;
import anabranch.server.runs.gateway.ResearcherRoutes;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.host.RunJobs;
import anabranch.server.runs.host.RunNames;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.queue.ActiveRun;
import anabranch.server.runs.queue.RunQueue;
import anabranch.server.runs.queue.Suspensions;
import anabranch.server.runs.routes.RunRoutes;
import anabranch.server.runs.sites.FeatureQueries;
import anabranch.server.runs.sites.Inbox;
import anabranch.server.runs.sites.KeyGroups;
import anabranch.server.runs.sites.Membership;
import anabranch.server.runs.sites.Outbox;
import anabranch.server.runs.sites.RunTopics;
import anabranch.server.runs.sites.SiteList;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Provenance;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.RunStatus.State;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.Submission;
import anabranch.server.runs.watch.OpenRounds;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.PrintWriter;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.apache.flink.util.FileUtils;

/**
 * The durable queue of runs. It starts those whose sites are ready, in the order of submission.
 * While a request holds its lock, it uses only the run store: no broker, no Flink and no other
 * file.
 */
@Internal
public final class RunManager implements AutoCloseable {
  private static final long BUSY_MILLIS = 50;
  private static final long IDLE_MILLIS = 500;
  private static final Duration BUSY_AFTER_CHANGE = Duration.ofSeconds(5);
  private static final Duration SITES_PERIOD = Duration.ofSeconds(1);
  private static final Duration SITES_PAUSE = Duration.ofSeconds(30);

  /**
   * Each site that is followed has two topics, which a federation of joining clients never uses.
   */
  private static final int MAX_SITES_WITHOUT_RUNS = 50;

  private static final int MAX_IDLE_SITES = 500;
  private static final long STOP_SECONDS = 45;
  private static final String DRAINED =
      "the server is drained, and starts no run until 'anabranch run drain --undo'";

  private final RunStore store;
  private final RunHost host;
  private final ActiveRun.Context context;
  private final Map<Integer, ActiveRun> active = new TreeMap<>();
  private final Thread thread = new Thread(this::loop, "run-manager");
  private final FileChannel lock;

  private final SiteList sites;
  private final OpenRounds rounds;
  private final RunIntake intake;
  private final FeatureQueries queries = new FeatureQueries();

  /**
   * Taken before the manager's lock. Two resumptions could each leave enough sites, but not both.
   */
  private final Object resuming = new Object();

  /** The id of the stored run whose topics are being created, or 0. */
  private int creating;

  /** Null until it is needed, so that a server without enrolled sites opens no connection. */
  private volatile RunTopics topics;

  /** Null until a run has started or the warm-up has. */
  private volatile Future<?> warmUp;

  private ResearcherGateway gateway;
  private List<String> crowding = List.of();
  private volatile boolean closed;
  private volatile boolean hasRuns;
  private long sitesDueAt = System.nanoTime();
  private long changedAt = System.nanoTime();

  RunManager(RunStore store, RunHost host, PrintWriter out) throws IOException, ConfigException {
    this.store = store;
    this.host = host;
    RunSettings settings = new RunSettings(host.settings(), host.jobKey());
    KeyGroups keys = new KeyGroups(store.folder().resolve("key-groups.json"), settings);
    this.lock = RunStore.lock(store.folder());
    AuditLog audit = new AuditLog(store.folder().resolve(AuditLog.FILE));
    this.context =
        new ActiveRun.Context(host, settings, keys, Executors.newCachedThreadPool(), audit, out);
    this.sites = new SiteList(store.folder().resolve(SiteList.FILE));
    this.rounds = new OpenRounds(host.admin(), context.threads(), out);
    this.intake = new RunIntake(this, store, settings, host);
    new RunSources(store).recordMissing(this::warn);
    for (Run run : store.all(this::warn)) {
      hasRuns = true;
      if (run.status().released) {
        continue;
      }
      if (run.topics().equals(new RunNames(settings.server().federation()).of(run.id()))) {
        active.put(run.id(), new ActiveRun(run, context));
      } else {
        warn(
            "run %d is ignored, because %s belongs to another federation"
                .formatted(run.id(), run.definition().federation()));
      }
    }
  }

  /**
   * Resumes the stored runs, and takes commands through the dashboard's port.
   *
   * @param state the server's folder
   */
  public static RunManager start(Path state, RunHost host, Dashboard page, PrintWriter out)
      throws IOException, ConfigException {
    RunManager manager = new RunManager(new RunStore(state.resolve(RunStore.NAME)), host, out);
    RunRoutes routes = new RunRoutes(manager, manager.store, manager.sites);
    page.showRuns(routes);
    routes.publish(page.localAddress(), host.admin());
    for (Run run : manager.runs()) {
      if (run.isTentative()) {
        manager.delete(run.id(), Researcher.SERVER);
      }
    }
    manager.thread.setDaemon(true);
    manager.thread.start();
    FederationConfig server = manager.context.settings().server();
    ResearcherRoutes remote = new ResearcherRoutes(manager, manager.store, host, routes, page);
    manager.gateway = new ResearcherGateway(server, host, remote, manager.audit(), manager::warn);
    if (server.signed()) {
      manager.gateway.start();
    }
    out.printf(
        "runs     %s (%d at a time). Start one with 'anabranch run submit APP'%n",
        page.address().replace("#", "runs#"), host.maxRuns());
    if (manager.store.isDrained()) {
      manager.warn(DRAINED);
    }
    return manager;
  }

  /** Whether there is a run or a standing site. It does not wait for the manager's lock. */
  public boolean isInUse() {
    return hasRuns || sites.hasStandingSite();
  }

  public AuditLog audit() {
    return context.audit();
  }

  public boolean isClosed() {
    return closed;
  }

  public void requireOpen() {
    if (closed) {
      throw new IllegalStateException("the server is stopping");
    }
  }

  private RunTopics topics() {
    requireOpen();
    if (topics == null) {
      topics = new RunTopics(context.settings().server(), host);
    }
    return topics;
  }

  public RunIntake intake() {
    return intake;
  }

  /** A member's newest report. It does not wait for the manager's lock. */
  public Outbox report(String member) {
    return topics == null ? Outbox.EMPTY : topics.mailboxes().report(member);
  }

  /** Shows the runs that still have topics. */
  public synchronized void inspect(Consumer<List<Run>> reader) {
    reader.accept(runs());
  }

  /** Stores a run, which {@link #activate} must follow. */
  public synchronized Run create(RunDefinition definition, Submission request) throws IOException {
    requireOpen();
    Run run = store.create(definition, request);
    creating = run.id();
    return run;
  }

  /** Sites are offered a run only once it has topics. A run that is not whole is discarded. */
  public synchronized void activate(Run run, boolean isWhole) throws IOException {
    creating = 0;
    hasRuns = true;
    active.put(run.id(), new ActiveRun(run, context));
    wake();
    if (!isWhole) {
      discard(run.id(), Researcher.SERVER);
    } else if (topics != null) {
      topics.adopt(run);
    }
  }

  public synchronized List<String> warnings(Researcher researcher) {
    List<String> all =
        new ArrayList<>(researcher == null ? Suspensions.warnings(runs()) : List.of());
    if (store.isDrained()) {
      all.add(DRAINED);
    }
    return all;
  }

  public synchronized void ask(FeatureQueries.Query query) {
    requireOpen();
    queries.add(query);
    wake();
  }

  public synchronized void enqueue(int id) throws IOException {
    RunStatus status = statusOf(id);
    Problems.require(status.outcome == null, "run %d has already ended: %s", id, status.reason);
    if (status.state == State.SUBMITTING) {
      status.enqueue("");
      saveAndWake(id);
    }
  }

  public synchronized void stop(int id, String who) throws IOException {
    RunStatus status = statusOf(id);
    if (!status.released) {
      if (status.outcome == null || status.resumableUntil != null) {
        audit().record(who, "stopped", id, "");
      }
      status.stop("stopped by " + named(who));
      saveAndWake(id);
    }
  }

  /**
   * @param savepoint from which a suspended run's job starts instead of its checkpoint, or null
   */
  public void resume(int id, List<String> without, String savepoint, String who)
      throws IOException, ConfigException {
    synchronized (resuming) {
      Run run;
      RunDefinition current;
      RunJobs.Owner owner;
      synchronized (this) {
        run = resumable(id, without, savepoint).run();
        current = run.current();
        owner = active.get(id).owner();
      }
      if (!without.isEmpty()) {
        RunAdmission.requireViableWithout(run, current, without, context.settings());
      }
      if (savepoint != null) {
        host.jobs().startNextFrom(savepoint, owner);
      }
      synchronized (this) {
        resumable(id, without, savepoint).resume(without, who);
        saveAndWake(id);
      }
    }
  }

  private ActiveRun resumable(int id, List<String> without, String savepoint) throws IOException {
    Problems.require(
        !statusOf(id).released,
        "run %d has ended for good. To continue from its model, submit it again with --from %1$d",
        id);
    active.get(id).requireResumable(without, savepoint);
    return active.get(id);
  }

  /** Starts or ends a drain. Returns the runs that still use the clusters. */
  public synchronized List<Integer> drain(boolean wanted) throws IOException {
    store.setDrained(wanted);
    wake();
    return active.values().stream()
        .filter(each -> each.hasSlot() || each.run().status().state == State.ENDING)
        .map(each -> each.run().id())
        .toList();
  }

  private List<Run> runs() {
    return active.values().stream().map(ActiveRun::run).toList();
  }

  public synchronized void delete(int id, String who) throws IOException {
    RunStatus status = statusOf(id);
    Problems.require(
        status.outcome != null || status.startedAt == null,
        "run %d is in progress: stop it first with 'anabranch run stop %1$d'",
        id);
    if (!status.deleted) {
      audit()
          .record(
              who, "deleted", id, who.equals(Researcher.SERVER) ? "its submission has failed" : "");
    }
    if (status.released) {
      store.delete(store.get(id));
    } else {
      discard(id, who);
    }
  }

  private void discard(int id, String who) throws IOException {
    statusOf(id).stop("deleted by " + named(who));
    statusOf(id).deleted = true;
    saveAndWake(id);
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
    Problems.require(
        status.released || active.containsKey(id),
        "the server has ignored run %d since its start: see its output",
        id);
    return status;
  }

  private void saveAndWake(int id) throws IOException {
    active.get(id).save();
    wake();
  }

  private void wake() {
    changedAt = System.nanoTime();
    notifyAll();
  }

  private synchronized void loop() {
    String warned = "";
    try {
      while (!closed) {
        try {
          if (!active.isEmpty() || !queries.isEmpty()) {
            tick();
          }
          warned = "";
        } catch (IOException | RuntimeException e) {
          queries.fail(e);
          if (!closed && !warned.equals(Problems.message(e))) {
            warn("runs are held up; retrying: " + Problems.message(e));
          }
          warned = Problems.message(e);
          showOutage(warned);
        }
        followSites();
        warmUpIfIdle();
        // One change usually leads to the next, whereas a run may wait or train for days.
        wait(
            System.nanoTime() - changedAt < BUSY_AFTER_CHANGE.toNanos()
                ? BUSY_MILLIS
                : IDLE_MILLIS);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } finally {
      queries.fail(new IllegalStateException("the server is stopping"));
      active.values().forEach(ActiveRun::detach);
      rounds.close();
      if (topics != null) {
        topics.close();
      }
    }
  }

  private void warmUpIfIdle() {
    if (warmUp == null && !closed && active.isEmpty() && sites.hasStandingSite()) {
      // Its outcome is of no interest: whatever it fails on, the first run reports.
      warmUp =
          context
              .threads()
              .submit(
                  () -> {
                    host.jobs()
                        .warmUp(context.settings().ofWarmUp(), store.folder().resolve("warm-up"));
                    return null;
                  });
    }
  }

  /** Gives idle sites their mailboxes too, for their heartbeats. No failure here holds up a run. */
  private void followSites() {
    if (closed || !context.settings().server().signed() || System.nanoTime() - sitesDueAt < 0) {
      return;
    }
    Duration pause = SITES_PERIOD;
    try {
      Membership membership = topics().membership();
      membership.refreshIfOld();
      List<String> enrolled = membership.sites();
      if (enrolled.size() <= (isInUse() ? MAX_IDLE_SITES : MAX_SITES_WITHOUT_RUNS)) {
        topics.mailboxes().follow(enrolled);
      } else if (!isInUse()) {
        pause = SITES_PAUSE;
      }
      for (String member : topics.mailboxes().followed()) {
        if (membership.isSite(member)
            || sites.has(member) && !membership.openers().contains(member)) {
          topics.admitToMailbox(member, Role.SITE);
        }
      }
      topics.mailboxes().poll(Duration.ZERO);
      if (isInUse() || !topics.mailboxes().followed().isEmpty()) {
        sites.update(enrolled, topics.mailboxes()::heard, runs(), Instant.now());
      }
      membership.recordChanges(audit());
    } catch (IOException | RuntimeException e) {
      sites.setProblem(Problems.message(e));
      pause = active.isEmpty() ? SITES_PERIOD : SITES_PAUSE;
    }
    sitesDueAt = System.nanoTime() + pause.toNanos();
  }

  /** Otherwise the stored runs would look healthy for as long as Kafka is away. */
  private void showOutage(String problem) {
    for (ActiveRun each : active.values()) {
      if (!closed && !each.run().status().hasEnded()) {
        each.run().status().problem = "the server is held up: " + problem;
        try {
          each.save();
        } catch (IOException e) {
          // The disk may be what has failed, and the warning has said so.
          return;
        }
      }
    }
  }

  private void tick() throws IOException {
    if (!queries.isEmpty()) {
      topics().membership().expire();
    }
    topics().membership().refreshIfOld();
    queries.openMailboxes(topics);
    topics
        .mailboxes()
        .open(
            active.values().stream()
                .flatMap(each -> each.run().definition().members().stream())
                .distinct()
                .toList());
    topics.mailboxes().poll(Duration.ZERO);
    queries.answer(topics.mailboxes());
    active.values().forEach(each -> each.advance(topics));
    boundSuspensions();
    schedule();
    rounds.update(runs());
    runs().forEach(run -> Provenance.collect(run, topics.mailboxes()));
    sites.noteErrors(runs(), Instant.now());
    for (ActiveRun each : active.values()) {
      each.save();
    }
    List<ActiveRun> done = active.values().stream().filter(ActiveRun::canBeReleased).toList();
    // Sites drop a run before its topics go, also if the server crashes in between.
    offer(
        active.values().stream().filter(each -> !done.contains(each)).map(ActiveRun::run).toList());
    for (ActiveRun each : done) {
      try {
        release(each.run());
      } catch (IOException | RuntimeException e) {
        each.retryLater(e);
      }
    }
  }

  private void boundSuspensions() {
    Suspensions.enforce(runs(), Instant.now(), this::warn);
    List<String> current = Suspensions.crowding(runs());
    if (!current.equals(crowding)) {
      current.forEach(this::warn);
    }
    crowding = current;
  }

  private void schedule() {
    if (store.isDrained()) {
      for (ActiveRun each : active.values()) {
        each.interrupt(DRAINED);
        if (each.isReady()) {
          each.run().status().reason = DRAINED;
        }
      }
      return;
    }
    if (new RunQueue(host.maxRuns(), site -> report(site).maxRuns()).schedule(active.values())) {
      warmUp = Objects.requireNonNullElse(warmUp, CompletableFuture.completedFuture(null));
      wake();
    }
  }

  private void offer(List<Run> runs) throws IOException {
    Map<String, Inbox> inboxes = new HashMap<>();
    topics.mailboxes().members().forEach(member -> inboxes.put(member, Inbox.empty()));
    for (Run run : runs) {
      for (String member : run.current().members()) {
        inboxes
            .get(member)
            .add(
                run,
                member,
                topics.mailboxes().report(member),
                context.keys().find(run.status().group));
      }
    }
    for (Map.Entry<String, Inbox> each : inboxes.entrySet()) {
      if (topics.mailboxes().send(each.getKey(), each.getValue())) {
        wake();
      }
    }
  }

  private void release(Run run) throws IOException {
    topics.delete(run);
    host.jobs().deleteCheckpoints(active.get(run.id()).owner());
    FileUtils.deleteDirectory(run.checkpoints().toFile());
    if (run.status().deleted) {
      store.delete(run);
    } else {
      run.status().released = true;
      run.status().problem = "";
      run.save();
    }
    active.remove(run.id());
  }

  private void warn(String text) {
    context.out().printf("warning  %s%n", text);
  }

  /** Unfinished runs stay as they are stored, and resume with the next manager. */
  @Override
  public void close() throws IOException {
    closed = true;
    if (gateway != null) {
      gateway.close();
    }
    boolean interrupted = Thread.interrupted();
    try (lock) {
      intake.close();
      Files.deleteIfExists(store.folder().resolve(RunRoutes.ENDPOINT));
      thread.join(TimeUnit.SECONDS.toMillis(STOP_SECONDS));
      if (warmUp != null) {
        warmUp.cancel(true);
      }
      context.threads().shutdown();
      context.threads().awaitTermination(STOP_SECONDS, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      interrupted = true;
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
