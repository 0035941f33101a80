// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.local.LocalFlink;
import anabranch.udf.operator.ForeignStateException;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.apache.flink.util.ExceptionUtils;

/**
 * Starts the job of {@code serve} from its newest checkpoint, unless that belongs to an earlier
 * federation whose topics were deleted.
 *
 * @param flink the directory of the local Flink cluster
 * @param start how to start the job, apart from the checkpoint
 */
record ServeCheckpoints(LocalFederation federation, Path flink, JobStart start, PrintWriter out) {

  void submit() throws Exception {
    federation.submit(start.from(LocalFlink.newestCheckpoint(flink).orElse(null)));
  }

  /**
   * Starts the job without state if it has refused its checkpoint as another federation's.
   *
   * @throws IllegalStateException if the job has failed for another reason
   */
  void requireHealth() throws Exception {
    Optional<Throwable> failure = federation.failure();
    if (failure.isEmpty()) {
      return;
    }
    if (ExceptionUtils.findThrowable(failure.get(), ForeignStateException.class).isEmpty()) {
      federation.requireHealth();
      return;
    }
    out.printf(
        "state    the checkpoints belong to an earlier federation with this name: moved to %s%n",
        moveAside());
    submit();
  }

  /** A new job counts its checkpoints from 1, so the old ones would pass for the newest. */
  private Path moveAside() throws IOException {
    for (int number = 1; ; number++) {
      Path target = flink.resolve("checkpoints.earlier-" + number);
      if (!Files.exists(target)) {
        return Files.move(flink.resolve("checkpoints"), target);
      }
    }
  }
}
