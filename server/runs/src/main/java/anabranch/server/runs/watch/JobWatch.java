// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.RoundReportReader;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.local.versions.VersionKeeper;
import anabranch.protocol.Internal;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.RoundReport;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.host.RunJobs;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.queue.RunProgress;
import anabranch.server.runs.store.FlinkStatus;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.function.Consumer;

/** Starts a run's job and follows it, in a thread of its own. */
@Internal
public final class JobWatch implements Callable<JobWatch.End> {
  private static final Duration POLL = Duration.ofMillis(250);
  private static final Duration HEALTH_PERIOD = Duration.ofSeconds(1);

  /** Shorter jobs are not worth another connection. */
  private static final Duration CHECK_INS_AFTER = Duration.ofSeconds(3);

  /** Why watching has ended, and the state that the run takes. */
  public record End(RunStatus.State state, String reason) {}

  private final Run run;
  private final RunJobs.Owner owner;
  private final RunHost host;
  private final Map<String, String> settings;
  private final FederationConfig config;
  private final Consumer<String> warnings;
  private final int sites;

  private volatile End requested;
  private volatile Announcement head;
  private volatile FlinkStatus flink;
  private volatile Map<String, Long> checkIns;
  private volatile long activeAt = System.nanoTime();
  private int refusedInRow;

  public JobWatch(
      Run run,
      RunJobs.Owner owner,
      RunHost host,
      Map<String, String> settings,
      Consumer<String> warnings)
      throws ConfigException {
    this.run = run;
    this.owner = owner;
    this.host = host;
    this.settings = settings;
    this.config = RunSettings.load(settings);
    this.warnings = warnings;
    this.sites = run.current().sites().size();
  }

  /** Ends watching. With {@code QUEUED}, the job is cancelled so that another can take its slot. */
  public void request(RunStatus.State state, String reason) {
    requested = new End(state, reason);
  }

  /** Empty until the job has been submitted. */
  public Optional<Announcement> head() {
    return Optional.ofNullable(head);
  }

  public Optional<FlinkStatus> flink() {
    return Optional.ofNullable(flink);
  }

  /** The offset of each site's newest check-in, or null until those have been read. */
  public Map<String, Long> checkIns() {
    return checkIns;
  }

  public RunProgress.Job activity() {
    Announcement newest = head;
    if (flink().filter(status -> !status.trouble().isEmpty()).isPresent()) {
      return RunProgress.Job.FAILING;
    }
    if (newest == null || newest.plan() != null) {
      return RunProgress.Job.BUSY;
    }
    return newest.state() == Announcement.State.PAUSED
        ? RunProgress.Job.PAUSED
        : RunProgress.Job.WITHOUT_ROUND;
  }

  /** For how long no round has been open in a job that works. */
  public Duration idle() {
    return head == null ? Duration.ZERO : Duration.ofNanos(System.nanoTime() - activeAt);
  }

  /** Whether a wait for absent sites has used up half the time for which the round stays open. */
  public boolean endangersRound(Duration waited) {
    return config.round().waitsForQuorum()
        && waited.compareTo(config.round().maxDeadline().dividedBy(2)) > 0;
  }

  @Override
  public End call() throws Exception {
    RunArchive archive = new RunArchive(run, host.admin());
    End end;
    try (AnnouncementReader plans = new AnnouncementReader(host.admin(), run.topics());
        RoundReportReader reports = new RoundReportReader(host.admin(), run.topics());
        CheckIns clients = new CheckIns(host.admin(), run)) {
      Announcement first =
          plans.poll(Duration.ZERO).stream()
              .reduce((older, newer) -> newer)
              .orElseThrow(() -> new IllegalStateException("the run has no initial model"));
      try (RunJobs.Job job = host.jobs().start(settings, owner, first.sequence() > 0);
          VersionKeeper keeper = VersionKeeper.startForBest(host.admin(), config, warnings)) {
        activeAt = System.nanoTime();
        head = first;
        archive.copyReports(reports);
        long startedAt = System.nanoTime();
        long checkedAt = startedAt;
        do {
          follow(plans.poll(POLL));
          List<RoundReport> news = reports.poll(Duration.ZERO);
          archive.append(news);
          news.forEach(this::countRefusals);
          if (System.nanoTime() - checkedAt > HEALTH_PERIOD.toNanos()) {
            flink = job.status();
            job.requireHealth();
            if (checkedAt - startedAt > CHECK_INS_AFTER.toNanos()) {
              clients.poll().ifPresent(newest -> checkIns = newest);
            }
            checkedAt = System.nanoTime();
          }
          boolean isDone = head.state() == Announcement.State.FINISHED && keeper.hasJudged(head);
          end = isDone ? new End(RunStatus.State.FINISHED, head.stateReason()) : requested;
        } while (end == null);
      }
    }
    if (end.state() == RunStatus.State.QUEUED) {
      host.jobs().cancel(owner);
    }
    return end;
  }

  private void follow(List<Announcement> news) {
    head = news.stream().reduce(head, (older, newer) -> newer);
    if (head.plan() != null && (flink == null || flink.trouble().isEmpty())) {
      activeAt = System.nanoTime();
    }
  }

  /** A run waits for absent sites, but not for those that keep skipping or being rejected. */
  private void countRefusals(RoundReport report) {
    boolean refused =
        !report.failure().isEmpty()
            && report.deliveries() != null
            && report.deliveries().refused().count() > sites - report.cohort().quorum();
    refusedInRow = refused ? refusedInRow + 1 : 0;
    if (refusedInRow >= config.round().retry().pauseAfter()) {
      request(
          RunStatus.State.FAILED,
          "%d rounds failed in a row: %s".formatted(refusedInRow, report.failure()));
    }
  }
}
