// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.job.FlinkPaths;
import anabranch.job.Main;
import anabranch.local.DiskSpace;
import anabranch.local.JobStart;
import anabranch.udf.operator.UnreadableStateException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** The options that decide from which state {@code serve} starts its job. */
final class ServeStart {

  @Spec(Spec.Target.MIXEE)
  private CommandSpec spec;

  @Option(
      names = "--from-checkpoint",
      paramLabel = "DIR",
      description = "Start from this checkpoint or savepoint instead of the newest checkpoint.")
  private Path checkpoint;

  @Option(
      names = "--skip-checkpoint",
      description =
          "Start without state, from the newest model on the topics. The checkpoints are kept.")
  private boolean skipCheckpoint;

  @Option(
      names = "--rewind",
      description = "Undo the rounds that the topics have and the checkpoint lacks.")
  private boolean rewind;

  @Option(names = "--allow-lost-rounds", description = Main.ALLOW_LOST_ROUNDS)
  private boolean allowLostRounds;

  @Option(
      names = "--take-over",
      description =
          "Ask another job that runs this federation to stop after its round, and"
              + " continue without state.")
  private boolean takeOver;

  @Option(
      names = "--without-job",
      description =
          "Run only the broker and the dashboard, to export a model or repair the topics.")
  private boolean withoutJob;

  boolean withoutJob() {
    return withoutJob;
  }

  /** Whether the job does not continue from the newest checkpoint in the folder. */
  boolean replacesCheckpoints() {
    return checkpoint != null || isWithoutState();
  }

  private boolean isWithoutState() {
    return skipCheckpoint || takeOver && checkpoint == null;
  }

  /**
   * Chooses the checkpoint, and checks its files and the free disk space.
   *
   * @param flink the directory of the local Flink cluster
   * @throws IllegalStateException if the checkpoint is unreadable or the disk is full
   */
  JobStart resolve(Path flink) throws IOException {
    if (withoutJob && (replacesCheckpoints() || rewind || allowLostRounds)) {
      throw usage("--without-job starts no job, so options for starting one have no effect");
    }
    if (skipCheckpoint && checkpoint != null) {
      throw usage("pass either --skip-checkpoint or --from-checkpoint");
    }
    if (isWithoutState() && rewind) {
      throw usage("--rewind needs a checkpoint, but this start is without state");
    }
    // Refuses a path that Flink cannot use before anything is stored.
    FlinkPaths.of(flink);
    Optional<Path> from = withoutJob || isWithoutState() ? Optional.empty() : choose(flink);
    if (rewind && from.isEmpty()) {
      throw usage(
          "--rewind needs a checkpoint, and %s has none: name one with --from-checkpoint"
              .formatted(flink));
    }
    DiskSpace disk = ServeCheckpoints.diskOf(flink);
    if (!withoutJob) {
      disk.require();
    }
    disk.reportBeforeHalt(reason -> System.err.println("anabranch: " + reason));
    if (from.isPresent()) {
      try {
        new CheckpointFiles(from.get()).verify();
      } catch (UnreadableStateException e) {
        throw withRemedies(e.getMessage(), from, e);
      }
    }
    return new JobStart(
        JobStart.PLAIN.parallelism(),
        JobStart.PLAIN.stateBackend(),
        from.map(FlinkPaths::of).orElse(null),
        rewind,
        takeOver,
        allowLostRounds);
  }

  private Optional<Path> choose(Path flink) throws IOException {
    if (checkpoint == null) {
      return ServeCheckpoints.newest(flink);
    }
    Path given = checkpoint.toAbsolutePath().normalize();
    Path directory = given.endsWith(CheckpointFiles.METADATA) ? given.getParent() : given;
    if (!Files.isRegularFile(directory.resolve(CheckpointFiles.METADATA))) {
      throw usage(
          "%s is not a checkpoint or savepoint: name a directory that has a %s file, such as %s"
              .formatted(given, CheckpointFiles.METADATA, flink.resolve("checkpoints/JOB/chk-N")));
    }
    return Optional.of(directory);
  }

  private ParameterException usage(String message) {
    return new ParameterException(spec.commandLine(), message);
  }

  /** Adds the options of {@code serve} to a message of the job, which also runs on clusters. */
  static IllegalStateException withRemedies(
      String message, Optional<Path> checkpoint, Exception cause) {
    List<String> lines = new ArrayList<>(List.of(message));
    checkpoint.ifPresent(path -> lines.add("The checkpoint is " + path));
    lines.add("Options of serve for recovery (see docs/operations.md):");
    lines.add("  --from-checkpoint DIR  start from another checkpoint or savepoint");
    if (checkpoint.isPresent()) {
      lines.add("  --skip-checkpoint      start without state, and keep the checkpoint");
    }
    lines.add("  --without-job          run only the broker, so that other commands can connect");
    return new IllegalStateException(String.join(System.lineSeparator(), lines), cause);
  }
}
