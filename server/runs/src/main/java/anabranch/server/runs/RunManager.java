// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs;

import anabranch.job.config.ConfigException;
import anabranch.protocol.Internal;
import anabranch.server.dashboard.Dashboard;
import anabranch.server.runs.admission.RunAdmission;
import anabranch.server.runs.admission.RunIntake;
import anabranch.server.runs.admission.RunSources;
import anabranch.server.runs.audit.AuditLog;
import anabranch.server.runs.gateway.ResearcherGateway;
import anabranch.server.runs.gateway.ResearcherRoutes;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.host.RunNames;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.queue.OlderRuns;
import anabranch.server.runs.queue.QueueContext;
import anabranch.server.runs.queue.RunClock;
import anabranch.server.runs.queue.RunQueue;
import anabranch.server.runs.routes.RunRoutes;
import anabranch.server.runs.sites.KafkaMembers;
import anabranch.server.runs.sites.KeyGroups;
import anabranch.server.runs.sites.SiteList;
import anabranch.server.runs.sites.SiteMonitor;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.watch.FlinkJobs;
import anabranch.server.runs.watch.SharedJobs;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/** Connects the queue of runs to the clusters, the routes and the researchers, and drives it. */
@Internal
public final class RunManager implements AutoCloseable {
  private static final long STOP_SECONDS = 45;

  private final RunStore store;
  private final RunHost host;
  private final RunSettings settings;
  private final FileChannel lock;
  private final AuditLog audit;
  private final SiteList sites;
  private final KafkaMembers members;
  private final SiteMonitor monitor;
  private final SharedJobs shared;
  private final QueueContext context;
  private final RunQueue queue;
  private final RunIntake intake;
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final Thread thread = new Thread(this::loop, "run-manager");

  /** Null until a run has started or the warm-up has. */
  private volatile Future<?> warmUp;

  private volatile ResearcherGateway gateway;

  RunManager(RunStore store, RunHost host, PrintWriter out) throws IOException, ConfigException {
    this.store = store;
    this.host = host;
    settings = new RunSettings(host.settings(), host.jobKey());
    KeyGroups keys = new KeyGroups(store.folder().resolve("key-groups.json"), settings);
    lock = RunStore.lock(store.folder());
    audit = new AuditLog(store.folder().resolve(AuditLog.FILE));
    sites = new SiteList(store.folder().resolve(SiteList.FILE));
    members = new KafkaMembers(settings.server(), host, keys);
    monitor = new SiteMonitor(members, sites, audit);
    shared =
        new SharedJobs(
            host, settings, store.folder(), members::sitesOf, threads, () -> queue().wake());
    context =
        new QueueContext(
            store,
            members,
            new FlinkJobs(host, settings, keys, shared, threads, out),
            RunClock.SYSTEM,
            audit::record,
            (run, absent) -> RunAdmission.requireViableWithout(run, absent, settings, host.admin()),
            () -> gateway == null ? null : gateway.researchers(),
            host.maxRuns(),
            host.release(),
            out);
    new RunSources(store).recordMissing(context::warn);
    OlderRuns.upgrade(store, context::warn);
    queue = new RunQueue(context, new RunNames(settings.server().federation()));
    intake = new RunIntake(queue, store, settings, host, members, audit);
  }

  /**
   * Resumes the stored runs, and takes commands through the dashboard's port.
   *
   * @param state the server's folder
   */
  public static RunManager start(Path state, RunHost host, Dashboard page, PrintWriter out)
      throws IOException, ConfigException {
    RunManager manager = new RunManager(new RunStore(state.resolve(RunStore.NAME)), host, out);
    manager.serve(page);
    out.printf(
        "runs     %s (%d at a time). Start one with 'anabranch run submit APP'%n",
        page.address().replace("#", "runs#"), host.maxRuns());
    if (manager.store.isDrained()) {
      manager.context.warn(RunQueue.DRAINED);
    }
    return manager;
  }

  private void serve(Dashboard page) throws IOException {
    RunRoutes routes = new RunRoutes(queue, intake, store, sites, audit);
    page.recordCommandsIn(run -> (action, detail) -> audit.recordCommand(run, action, detail));
    page.showRuns(routes);
    routes.publish(page.localAddress(), host.admin());
    ResearcherRoutes remote = new ResearcherRoutes(queue, intake, store, audit, host, routes, page);
    gateway = new ResearcherGateway(settings.server(), host, remote, audit, context::warn);
    shared.start();
    thread.setDaemon(true);
    thread.start();
    if (settings.server().signed()) {
      gateway.start();
    }
  }

  RunQueue queue() {
    return queue;
  }

  RunIntake intake() {
    return intake;
  }

  private void loop() {
    String warned = "";
    try (members) {
      while (!queue.isClosed()) {
        warned = step(warned);
        if (!queue.isClosed() && settings.server().signed()) {
          monitor.updateIfDue(queue.runs(), queue.hasRuns() || sites.hasStandingSite());
        }
        warmUpIfIdle(queue.runs());
        queue.awaitStep();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } finally {
    }
  }

  /** Returns the problem that holds up all runs, or "". */
  private String step(String warned) {
    try {
      sites.noteErrors(queue.step(), Instant.now());
      return "";
    } catch (IOException | RuntimeException e) {
      String problem = Problems.message(e);
      if (!queue.isClosed() && !warned.equals(problem)) {
        context.warn("runs are held up; retrying: " + problem);
      }
      queue.showOutage(problem);
      return problem;
    }
  }

  private void warmUpIfIdle(List<Run> runs) {
    if (warmUp != null || queue.isClosed()) {
      return;
    }
    if (runs.stream().anyMatch(run -> run.status().state() == RunStatus.State.RUNNING)) {
      warmUp = CompletableFuture.completedFuture(null);
    } else if (runs.isEmpty() && sites.hasStandingSite()) {
      // Its outcome is of no interest: whatever it fails on, the first run reports.
      warmUp =
          threads.submit(() -> {
            host.jobs().warmUp(settings.ofWarmUp(), store.folder().resolve("warm-up"));
            return null;
          });
    }
  }

  /** Unfinished runs stay as they are stored, and resume with the next manager. */
  @Override
  public void close() throws IOException {
    queue.close();
    shared.close();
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
      threads.shutdown();
      threads.awaitTermination(STOP_SECONDS, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      interrupted = true;
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
