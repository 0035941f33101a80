// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.host;

import anabranch.job.sums.SumsJob;
import anabranch.protocol.Internal;
import anabranch.server.runs.store.FlinkStatus;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;

/**
 * The Flink cluster that runs the jobs. An {@link IOException} means an outage, which a run waits
 * out. Any other exception is a failure of the job.
 */
@Internal
public interface RunJobs {
  /**
   * The run to which jobs and checkpoints belong.
   *
   * @param checkpoints a local folder for the run's checkpoints, or for notes about them
   * @param legacy null unless release 0.3 or 0.4 has started the run
   */
  record Owner(String federation, String uid, Path checkpoints, Legacy legacy) {
    /**
     * @param brokers the server's {@code kafka.bootstrap-servers}
     */
    public static Owner of(Run run, String brokers) {
      RunDefinition fixed = run.definition();
      boolean isLegacy = run.status().startedAt() != null && !run.status().jobsHaveUid();
      return new Owner(
          fixed.federation(),
          fixed.uid(),
          run.checkpoints(),
          isLegacy ? new Legacy(brokers, Instant.parse(fixed.submittedAt())) : null);
    }
  }

  /** What identifies a job that does not have its run's uid. */
  record Legacy(String brokers, Instant submittedAt) {}

  /** A job that is being watched. */
  interface Job extends AutoCloseable {
    FlinkStatus status() throws Exception;

    /** Call this after {@link #status}. */
    void requireHealth() throws Exception;

    /** Stops watching. A job on another cluster continues. */
    @Override
    void close();
  }

  /**
   * Starts a job, from its newest checkpoint if it has one, or finds it running.
   *
   * @param hasBegun whether a job of this run has published anything, so that it needs its state
   */
  Job start(Map<String, String> settings, Owner run, boolean hasBegun) throws Exception;

  /**
   * Starts the job that the questions to one set of sites share. It has no checkpoints.
   *
   * @param owner stands for the job itself, which {@link #cancel} ends
   */
  Job startShared(Map<String, String> settings, Owner owner, SumsJob job) throws Exception;

  /** Returns once the run has no job. Its checkpoints are kept. */
  void cancel(Owner run) throws Exception;

  /** Whether Flink and the broker run in this JVM. */
  default boolean isEmbedded() {
    return false;
  }

  /** Has the run's next job start from a savepoint or checkpoint that the operator names. */
  default void startNextFrom(String savepoint, Owner run) throws IOException {
    throw new IllegalArgumentException(
        "--savepoint is for run-manager: serve keeps a run's checkpoint in " + run.checkpoints());
  }

  /**
   * Shortens the start of the first run, if that is possible. Called once, while the server is
   * idle.
   *
   * @param settings of a job that has no sites
   * @param folder for temporary files
   */
  default void warmUp(Map<String, String> settings, Path folder) throws Exception {}

  /** Deletes the checkpoints that are not in the run's own folder. */
  default void deleteCheckpoints(Owner run) throws IOException {}

  /** A start without state would silently change the result. */
  static void requireState(Optional<String> checkpoint, boolean hasBegun) {
    if (hasBegun && checkpoint.isEmpty()) {
      throw new IllegalStateException(
          "the run's checkpoint is missing. Restore it, or name its savepoint with 'run resume --savepoint', or continue from its newest model with 'run submit --from'");
    }
  }
}
