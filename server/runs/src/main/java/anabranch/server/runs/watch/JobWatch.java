// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.RoundReportReader;
import anabranch.job.config.FederationConfig;
import anabranch.local.StateText;
import anabranch.local.versions.Rollback;
import anabranch.local.versions.VersionKeeper;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Openers;
import anabranch.protocol.message.RoundProgress;
import anabranch.protocol.message.RoundReport;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.host.RunJobs;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.store.FlinkStatus;
import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.Scores;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;

/** Starts a run's job and follows it, in a thread of its own. */
final class JobWatch implements Watch {
  private static final Duration POLL = Duration.ofMillis(250);
  private static final Duration HEALTH_PERIOD = Duration.ofSeconds(1);

  /** Shorter jobs are not worth another connection. */
  private static final Duration CHECK_INS_AFTER = Duration.ofSeconds(3);

  /** Each change of a status is synced to the disk, which shorter rounds are not worth. */
  private static final Duration SHOWN_AFTER = Duration.ofSeconds(2);

  /**
   * @param since when its plan was first seen
   */
  private record Seen(Announcement announcement, long since) {
    long planId() {
      return announcement.plan() == null ? 0 : announcement.plan().planId();
    }
  }

  private final FlinkJobs jobs;
  private final RunHost host;
  private final Run run;
  private final ProgressWatch progress;
  private final Scores scores;

  private Future<End> end;
  private volatile FederationConfig config;
  private volatile End requested;
  private volatile Seen seen;
  private volatile FlinkStatus flink;
  private volatile Map<String, Long> checkIns;
  private volatile Scores.Tally tally;
  private volatile long activeAt = System.nanoTime();
  private List<Rollback> rollbacks;
  private int refusedInRow;

  private JobWatch(FlinkJobs jobs, Run run) {
    this.jobs = jobs;
    this.host = jobs.host();
    this.run = run;
    this.progress = new ProgressWatch(host.admin(), run.topics());
    this.scores = new Scores(run);
    this.rollbacks = run.status().rollbacks();
  }

  /**
   * @param openers null unless the run has unmasking servers
   */
  static JobWatch start(FlinkJobs jobs, Run run, Openers openers) {
    JobWatch watch = new JobWatch(jobs, run);
    watch.end = jobs.threads().submit(() -> watch.watch(openers));
    return watch;
  }

  @Override
  public Future<End> end() {
    return end;
  }

  @Override
  public void request(End wanted) {
    requested = wanted;
  }

  @Override
  public View view() {
    Seen newest = seen;
    FlinkStatus status = flink;
    Job job = Job.BUSY;
    if (status != null && !status.trouble().isEmpty()) {
      job = Job.FAILING;
    } else if (newest != null && newest.announcement().plan() == null) {
      job = isIn(newest, Announcement.State.PAUSED) ? Job.PAUSED : Job.WITHOUT_ROUND;
    }
    return new View(job, newest == null ? null : headOf(newest), status, checkIns, tally);
  }

  private Head headOf(Seen newest) {
    RoundProgress round = progress.newest();
    Duration age = Duration.ofNanos(System.nanoTime() - newest.since());
    boolean isShown =
        round != null && round.planId() == newest.planId() && age.compareTo(SHOWN_AFTER) > 0;
    return new Head(
        newest.announcement().modelVersion(),
        isIn(newest, Announcement.State.PAUSED),
        isIn(newest, Announcement.State.FINISHED),
        StateText.of(newest.announcement()),
        Duration.ofNanos(System.nanoTime() - activeAt),
        isShown ? new Round(round, age) : null);
  }

  private static boolean isIn(Seen seen, Announcement.State state) {
    return seen.announcement().state() == state;
  }

  @Override
  public boolean endangersRound(Duration waited) {
    return config != null
        && config.round().waitsForQuorum()
        && waited.compareTo(config.round().maxDeadline().dividedBy(2)) > 0;
  }

  private End watch(Openers openers) throws Exception {
    Map<String, String> settings = jobs.settings().ofJob(run.current(), openers);
    config = RunSettings.load(settings);
    RunArchive archive = new RunArchive(run, host.admin());
    End outcome;
    try (progress;
        AnnouncementReader plans = new AnnouncementReader(host.admin(), run.topics());
        RoundReportReader reports = new RoundReportReader(host.admin(), run.topics());
        CheckIns clients = new CheckIns(host.admin(), run)) {
      Announcement first =
          plans.poll(Duration.ZERO).stream()
              .reduce((older, newer) -> newer)
              .orElseThrow(() -> new IllegalStateException("the run has no initial model"));
      try (RunJobs.Job job = host.jobs().start(settings, jobs.owner(run), first.sequence() > 0);
          VersionKeeper keeper = keepVersions()) {
        activeAt = System.nanoTime();
        seen = new Seen(first, activeAt);
        jobs.threads().execute(progress);
        archive.copyReports(reports);
        rollbacks = first.sequence() > 0 ? archive.rollbacks(rollbacks) : rollbacks;
        long startedAt = System.nanoTime();
        long checkedAt = startedAt;
        long scoredAt = startedAt;
        do {
          List<Announcement> announced = plans.poll(POLL);
          boolean isRolledBack = Rollback.mayBeAmong(seen.announcement(), announced);
          rollbacks = isRolledBack ? archive.rollbacks(rollbacks) : rollbacks;
          follow(announced);
          plans.takeNotices();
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
          if (isRolledBack || System.nanoTime() - scoredAt > SHOWN_AFTER.toNanos()) {
            scores.refresh();
            tally = scores.tally(rollbacks);
            scoredAt = System.nanoTime();
          }
          Announcement head = seen.announcement();
          outcome =
              isIn(seen, Announcement.State.FINISHED) && keeper.hasJudged(head)
                  ? new End(
                      RunStatus.State.FINISHED,
                      new Reason(Reason.Code.COMPLETED, StateText.of(head)))
                  : requested;
        } while (outcome == null);
      }
    }
    if (outcome.state() != RunStatus.State.RUNNING) {
      host.jobs().cancel(jobs.owner(run));
    }
    return outcome;
  }

  private VersionKeeper keepVersions() {
    boolean isEmbedded = host.jobs().isEmbedded();
    return run.trains()
        ? VersionKeeper.start(host.admin(), config, isEmbedded, this::warn)
        : VersionKeeper.startForBest(host.admin(), config, isEmbedded, this::warn);
  }

  private void warn(String text) {
    jobs.warn(run, text);
  }

  private void follow(List<Announcement> news) {
    if (!news.isEmpty()) {
      Seen next = new Seen(news.get(news.size() - 1), System.nanoTime());
      seen = next.planId() == seen.planId() ? new Seen(next.announcement(), seen.since()) : next;
    }
    if (seen.announcement().plan() != null && (flink == null || flink.trouble().isEmpty())) {
      activeAt = System.nanoTime();
    }
  }

  /** A run waits for absent sites, but not for those that keep skipping or being rejected. */
  private void countRefusals(RoundReport report) {
    boolean refused =
        !report.failure().isEmpty()
            && report.deliveries() != null
            && report.deliveries().refused().count()
                > run.current().sites().size() - report.cohort().quorum();
    refusedInRow = refused ? refusedInRow + 1 : 0;
    if (refusedInRow >= config.round().retry().pauseAfter()) {
      String why = "%d rounds failed in a row: %s".formatted(refusedInRow, report.failure());
      request(new End(RunStatus.State.FAILED, new Reason(Reason.Code.ROUNDS_FAILED, why)));
    }
  }
}
