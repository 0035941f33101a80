// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.client.topic.AnnouncementReader;
import anabranch.local.versions.Rollback;
import anabranch.protocol.Internal;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ControlRecord;
import anabranch.protocol.message.RunCommand;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.host.RunJobs;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.sites.Inbox;
import anabranch.server.runs.sites.KeyGroups;
import anabranch.server.runs.sites.Mailboxes;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunEvent;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.Scores;
import java.io.IOException;
import java.io.PrintWriter;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import org.apache.flink.util.FileUtils;
import org.apache.kafka.clients.producer.KafkaProducer;

/** Controls real jobs. Whatever the queue must not wait for gets a thread of its own. */
@Internal
public record FlinkJobs(
    RunHost host,
    RunSettings settings,
    KeyGroups keys,
    SharedJobs shared,
    ExecutorService threads,
    PrintWriter out)
    implements Jobs {

  @Override
  public Watch watch(Run run) {
    if (run.definition().sharesJob()) {
      return shared.watch(run);
    }
    Watch own = JobWatch.start(this, run, keys.openers(run));
    shared.makeRoomFor(own);
    return own;
  }

  @Override
  public Inbox.Turn turnOf(Run run) {
    return shared.turnOf(run);
  }

  @Override
  public void endIdle() {
    shared.endIdle();
  }

  @Override
  public Future<?> cancel(Run run) {
    if (run.definition().sharesJob()) {
      return CompletableFuture.completedFuture(null);
    }
    return threads.submit(() -> {
      host.jobs().cancel(owner(run));
      return null;
    });
  }

  @Override
  public Future<RunEvent.Archived> archive(Run run) {
    return threads.submit(() -> {
      if (run.status().startedAt() == null || run.status().isDeleted()) {
        return new RunEvent.Archived(null, null, false);
      }
      if (run.definition().sharesJob()) {
        return archiveShared(run);
      }
      List<String> warnings = new ArrayList<>();
      RunArchive archive = new RunArchive(run, host.admin());
      List<Rollback> rollbacks = archive.rollbacks(run.status().rollbacks());
      RunStatus.Result result = archive.store(rollbacks, warnings::add);
      warnings.forEach(text -> warn(run, text));
      Scores scores = new Scores(run);
      scores.refresh();
      String failure =
          AnalysisVerdict.failureOf(run, scores.hasTotals(), scores.hasError(), result.digest());
      return new RunEvent.Archived(
          result, scores.tally(rollbacks), scores.hasTotals(), warnings, failure);
    });
  }

  /** Its sums have been stored as they came. */
  private static RunEvent.Archived archiveShared(Run run) throws IOException {
    StoredSums sums = StoredSums.read(run);
    String digest = sums.newest().toHex();
    return new RunEvent.Archived(
        new RunStatus.Result(sums.count(), digest, null),
        null,
        sums.isComplete(),
        List.of(),
        AnalysisVerdict.failureOf(run, sums.isComplete(), sums.hasError(), digest));
  }

  void warn(Run run, String text) {
    out.printf("warning  run %d: %s%n", run.id(), text);
  }

  @Override
  public boolean isPaused(Run run) {
    return run.status().startedAt() != null
        && !run.definition().sharesJob()
        && pause(run).isPresent();
  }

  @Override
  public void endPause(Run run) throws IOException {
    Optional<Announcement> pause = pause(run);
    if (pause.isPresent()) {
      RunCommand command =
          new RunCommand(pause.get().sequence(), RunCommand.Action.RESUME, 0, List.of());
      try (KafkaProducer<byte[], byte[]> producer = host.admin().openProducer()) {
        Mailboxes.write(
            producer, run.topics().control(), null, Records.encode(new ControlRecord(command)));
      }
    }
  }

  private Optional<Announcement> pause(Run run) {
    try (AnnouncementReader plans = new AnnouncementReader(host.admin(), run.topics())) {
      return plans.poll(Duration.ZERO).stream()
          .reduce((older, newer) -> newer)
          .filter(head -> head.state() == Announcement.State.PAUSED);
    }
  }

  @Override
  public void startNextFrom(String savepoint, Run run) throws IOException {
    Problems.require(
        !run.definition().sharesJob(),
        "run %d needs no savepoint: resume it without one",
        run.id());
    host.jobs().startNextFrom(savepoint, owner(run));
  }

  @Override
  public void deleteCheckpoints(Run run) throws IOException {
    host.jobs().deleteCheckpoints(owner(run));
    FileUtils.deleteDirectory(run.checkpoints().toFile());
  }

  RunJobs.Owner owner(Run run) {
    // As a job shows them in Flink.
    return RunJobs.Owner.of(run, settings.server().publicSettings().get("kafka.bootstrap-servers"));
  }
}
