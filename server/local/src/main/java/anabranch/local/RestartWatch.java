// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.protocol.Internal;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import org.apache.flink.api.common.JobID;
import org.apache.flink.runtime.checkpoint.CheckpointStatsSnapshot;
import org.apache.flink.runtime.executiongraph.AccessExecutionGraph;
import org.apache.flink.runtime.executiongraph.AccessExecutionVertex;
import org.apache.flink.runtime.executiongraph.ErrorInfo;

/**
 * Notices a job that keeps restarting without progress. On a cluster the job waits out any outage,
 * but here the broker and Flink share its process, so the cause will not go away.
 */
public final class RestartWatch {

  /** Restarts of a job that has never completed a checkpoint. */
  private static final int MAX_AT_START = 5;

  /** Restarts since the last checkpoint; they take more than a minute. */
  private static final int MAX_LATER = 20;

  private final LocalFederation federation;
  private JobID job;
  private long checkpoints;
  private int restartsAtCheckpoint;

  public RestartWatch(LocalFederation federation) {
    this.federation = federation;
  }

  /**
   * Call this regularly once a job was submitted.
   *
   * @throws IllegalStateException if the job restarts in a loop; the message has the last failure
   */
  public void requireProgress() throws Exception {
    AccessExecutionGraph graph = federation.execution();
    CheckpointStatsSnapshot statistics = graph.getCheckpointStatsSnapshot();
    long completed =
        statistics == null ? 0 : statistics.getCounts().getNumberOfCompletedCheckpoints();
    int restarts = LocalFederation.restarts(graph);
    if (!graph.getJobID().equals(job) || completed > checkpoints) {
      restartsAtCheckpoint = completed == 0 ? 0 : restarts;
      job = graph.getJobID();
      checkpoints = completed;
    }
    int inRow = restarts - restartsAtCheckpoint;
    if (inRow >= (completed == 0 ? MAX_AT_START : MAX_LATER)) {
      Optional<Throwable> last = lastFailure(graph);
      throw new IllegalStateException(
          "the job has failed %d times in a row without completing a checkpoint: %s"
              .formatted(inRow, last.map(JobFailures::reason).orElse("see the log")),
          last.orElse(null));
    }
  }

  private static Optional<Throwable> lastFailure(AccessExecutionGraph graph) {
    return newestError(graph)
        .map(info -> info.getException().deserializeError(RestartWatch.class.getClassLoader()));
  }

  /** The newest failure of a job or of one of its tasks. */
  @Internal
  public static Optional<ErrorInfo> newestError(AccessExecutionGraph graph) {
    List<ErrorInfo> failures = new ArrayList<>();
    Optional.ofNullable(graph.getFailureInfo()).ifPresent(failures::add);
    for (AccessExecutionVertex vertex : graph.getAllExecutionVertices()) {
      vertex
          .getExecutionHistory()
          .getHistoricalExecutions()
          .forEach(attempt -> attempt.getFailureInfo().ifPresent(failures::add));
    }
    return failures.stream().max(Comparator.comparingLong(ErrorInfo::getTimestamp));
  }
}
