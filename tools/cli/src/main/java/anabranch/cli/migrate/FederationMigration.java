// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.migrate;

import anabranch.client.legacy.LegacyFederation;
import anabranch.client.legacy.MigrationOrigin;
import anabranch.client.legacy.MigrationReport;
import anabranch.client.legacy.OutputDirectory;
import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Topics;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Plan;
import anabranch.udf.round.CoordinatorState;
import anabranch.udf.stage.StageProgress;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Optional;

/** Copies a federation of release 7e029bc to new topics, and converts its savepoint. */
public final class FederationMigration {
  private final LegacyFederation source;
  private final Topics target;
  private final LegacySavepoint savepoint;
  private final MigratedRecords records;

  /**
   * Reads and verifies the original. Nothing is written yet.
   *
   * @param target the new topics
   * @param savepointPath a savepoint or retained checkpoint of the original, or null
   */
  public FederationMigration(LegacyFederation source, Topics target, Path savepointPath)
      throws IOException {
    this.source = source;
    this.target = target;
    savepoint = savepointPath == null ? null : LegacySavepoint.read(savepointPath);
    records =
        new MigratedRecords(
            source,
            MigrationOrigin.of(source, savepoint != null),
            savepoint == null ? source.model().weights() : savepoint.weightsOf(source),
            MigratedRecords.convert(
                source, target.federation(), savepoint == null ? null : savepoint.coordinator()),
            source.reports(),
            source.clients());
    Optional<Announcement> now =
        LegacyFederation.find(source.connection(), source.topics()).map(LegacyFederation::head);
    if (!now.equals(Optional.of(source.head()))) {
      throw new IllegalStateException(
          "federation '%s' is still running: stop its job with a savepoint first"
              .formatted(source.topics().federation()));
    }
  }

  /**
   * Writes the new federation. Its topics must exist. After an interruption, the same call
   * completes what is missing.
   *
   * @param output directory for the new savepoint; null if there is no old one
   */
  public MigrationReport writeTo(KafkaConnection connection, Path output)
      throws IOException, InterruptedException {
    MigrationReport report = new MigrationReport();
    try (TargetTopics topics = new TargetTopics(connection, target)) {
      boolean done = topics.claim(records.origin());
      if (savepoint != null) {
        String identity =
            target.federation()
                + " "
                + new String(records.origin().toJson(), StandardCharsets.UTF_8);
        new OutputDirectory(output, identity).create(savepoint.directory(), this::writeSavepoint);
      }
      if (done) {
        report.next(
            "the topics of '%s' were already migrated and remain unchanged"
                .formatted(target.federation()));
      } else {
        topics.write(records);
      }
    }
    describeTopics(report);
    if (savepoint == null) {
      describeMissingSavepoint(report);
    } else {
      describeSavepoint(report, output);
    }
    report.next("at each site, run 'anabranch migrate client' and start the current client");
    return report;
  }

  private void writeSavepoint(Path directory) throws IOException {
    StageProgress stages = savepoint.coordinator().stagesAfter(records.reports());
    new SavepointWriter(directory)
        .write(
            CoordinatorState.migrated(
                source.manifest(), records.announcements(), stages, System.currentTimeMillis()),
            savepoint.values());
  }

  private void describeTopics(MigrationReport report) {
    report.carried(
        "model version %d of %s, verified by its digests"
            .formatted(source.head().modelVersion(), source.manifest().architecture()));
    report.carried(
        "version and round numbers, and %d round reports".formatted(records.reports().size()));
    report.carried("%d registered clients".formatted(records.clients().size()));
    report.omitted(
        "Earlier model versions, raw updates, rejection records and the ledger's running totals",
        "Keep the topics of '%s' for as long as you need them"
            .formatted(source.topics().federation()));
    Plan open = source.head().plan();
    if (open != null) {
      report.omitted(
          "The updates received so far for round %d".formatted(open.round()),
          savepoint == null
              ? "The new job reports that round as ABANDONED, and the clients train again"
              : "The new job opens that round again, and the clients train again");
    }
  }

  private void describeMissingSavepoint(MigrationReport report) {
    report.carried("the current stage, inferred from the last plan");
    report.omitted(
        "Downlink residuals, adaptive curriculum progress and the history of schedule.freeze",
        "They restart at zero. If you use these features, delete the new topics and migrate again"
            + " with --savepoint");
    report.next("start the job of '%s' without a savepoint".formatted(target.federation()));
  }

  private void describeSavepoint(MigrationReport report, Path output) {
    report.carried("stage position, curriculum progress and freeze decisions");
    report.carried(
        "downlink residuals of %d segments and movement history of %d segments"
            .formatted(savepoint.values().residuals.size(), savepoint.values().traces.size()));
    report.next(
        "start the job of '%s' from the savepoint %s".formatted(target.federation(), output));
  }
}
