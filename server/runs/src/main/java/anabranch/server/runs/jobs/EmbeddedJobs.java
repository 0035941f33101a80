// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.jobs;

import anabranch.job.FlinkPaths;
import anabranch.job.config.FederationConfig;
import anabranch.job.sums.SumsJob;
import anabranch.local.DiskSpace;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.local.LocalFlink;
import anabranch.local.RestartWatch;
import anabranch.protocol.Internal;
import anabranch.server.runs.host.RunJobs;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.store.FlinkStatus;
import java.io.IOException;
import java.io.PrintWriter;
import java.net.URI;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.apache.flink.api.common.JobStatus;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Runs jobs on the Flink cluster of {@code serve}. */
@Internal
public final class EmbeddedJobs implements RunJobs {
  private static final String FREE_SPACE = "Free some space, and the run continues";

  private final LocalFederation server;
  private final PrintWriter out;
  private boolean announced;

  public EmbeddedJobs(LocalFederation server, PrintWriter out) {
    this.server = server;
    this.out = out;
  }

  @Override
  public boolean isEmbedded() {
    return true;
  }

  @Override
  public Job start(Map<String, String> settings, Owner owner, boolean hasBegun) throws Exception {
    Path checkpoints = owner.checkpoints();
    DiskSpace disk = new DiskSpace(checkpoints, FREE_SPACE);
    requireSpace(disk);
    Optional<String> checkpoint = LocalFlink.newestCheckpoint(checkpoints.getParent());
    RunJobs.requireState(checkpoint, hasBegun);
    LocalFederation run = server.sibling(RunSettings.load(settings), FlinkPaths.of(checkpoints));
    try {
      run.submit(JobStart.PLAIN.from(checkpoint.orElse(null)));
    } catch (Exception e) {
      run.close();
      throw e;
    }
    return follow(run, disk);
  }

  @Override
  public Job startShared(Map<String, String> settings, Owner owner, SumsJob job) throws Exception {
    FederationConfig config = RunSettings.load(settings);
    LocalFederation shared =
        LocalFederation.of(servers -> config)
            .on(config.kafka().bootstrapServers())
            .on(server.startFlink())
            .prepare();
    try {
      shared.submit(
          job.graph(StreamExecutionEnvironment.getExecutionEnvironment(), server.forJob(config)));
    } catch (Exception e) {
      shared.close();
      throw e;
    }
    return follow(shared, new DiskSpace(owner.checkpoints(), FREE_SPACE));
  }

  private Job follow(LocalFederation run, DiskSpace disk) {
    announce(run.webUi());
    RestartWatch restarts = new RestartWatch(run);
    return new Job() {
      @Override
      public FlinkStatus status() throws Exception {
        var graph = run.execution();
        var statistics = graph.getCheckpointStatsSnapshot();
        var last =
            statistics == null ? null : statistics.getHistory().getLatestCompletedCheckpoint();
        String state = graph.getState().name();
        long checkpointAt = last == null ? 0 : last.getLatestAckTimestamp();
        return RestartWatch.newestError(graph)
            .map(error ->
                FlinkStatus.of(
                    state, error.getExceptionAsString(), error.getTimestamp(), checkpointAt))
            .orElse(FlinkStatus.of(state));
      }

      @Override
      public void requireHealth() throws Exception {
        disk.reserveCheckpoint(run.checkpointBytes());
        requireSpace(disk);
        if (run.execution().getState() == JobStatus.CANCELED) {
          throw new IOException("the job was cancelled in Flink, and resumes from its checkpoint");
        }
        run.requireHealth();
        restarts.requireProgress();
      }

      @Override
      public void close() {
        run.close();
      }
    };
  }

  @Override
  public void warmUp(Map<String, String> settings, Path folder) throws Exception {
    WarmUpJob.run(this, settings, folder);
  }

  private static void requireSpace(DiskSpace disk) throws IOException {
    Optional<String> shortage = disk.shortage();
    if (shortage.isPresent()) {
      throw new IOException(shortage.get());
    }
  }

  private synchronized void announce(URI webUi) {
    if (!announced) {
      out.printf("web UI   %s%n", webUi);
      announced = true;
    }
  }

  /** Closing a job has cancelled it, and none outlives this process. */
  @Override
  public void cancel(Owner run) {}
}
