// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.protocol.Internal;
import anabranch.server.runs.sites.Inbox;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunEvent;
import java.io.IOException;
import java.util.concurrent.Future;

/**
 * The jobs of runs, as the queue controls them. The methods that throw {@link IOException} may wait
 * for a cluster, and the others never wait.
 */
@Internal
public interface Jobs {
  /** Starts a run's job, or finds it running. */
  Watch watch(Run run);

  /** Null unless the run is being watched in a shared job that is ready for it. */
  default Inbox.Turn turnOf(Run run) {
    return null;
  }

  /** Has the shared jobs end that no run is using. */
  default void endIdle() {}

  /** Completes once the run has no job. Its checkpoints are kept. */
  Future<?> cancel(Run run);

  /** Stores the results of a run that has its outcome, and no job any more. */
  Future<RunEvent.Archived> archive(Run run);

  /** Whether its newest announcement is a pause, even if it has no job now. */
  boolean isPaused(Run run) throws IOException;

  /** The run's job, or its next one, opens rounds again. */
  void endPause(Run run) throws IOException;

  void startNextFrom(String savepoint, Run run) throws IOException;

  void deleteCheckpoints(Run run) throws IOException;
}
