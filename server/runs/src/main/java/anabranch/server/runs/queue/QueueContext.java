// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import anabranch.job.config.ConfigException;
import anabranch.protocol.Internal;
import anabranch.server.runs.sites.Members;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStorage;
import anabranch.server.runs.watch.Jobs;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.List;
import java.util.function.Supplier;

/**
 * Everything outside the queue that it uses.
 *
 * @param researchers gives null while they are unknown
 * @param maxRuns how many runs may have a job at a time
 * @param release the server's version
 */
@Internal
public record QueueContext(
    RunStorage store,
    Members members,
    Jobs jobs,
    RunClock clock,
    Audit audit,
    Viability viability,
    Supplier<List<Researcher>> researchers,
    int maxRuns,
    String release,
    PrintWriter out) {

  /** The audit record. It gets each action before that is carried out. */
  public interface Audit {
    void record(String who, String action, int run, String detail) throws IOException;
  }

  /** Refuses to leave out sites that a run needs. It may wait for the server's files. */
  public interface Viability {
    void requireWithout(Run run, List<String> absent) throws ConfigException, IOException;
  }

  public void warn(String text) {
    out.printf("warning  %s%n", text);
  }
}
