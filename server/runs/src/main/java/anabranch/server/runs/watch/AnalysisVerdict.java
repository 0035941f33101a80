// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.server.runs.store.PythonDecoder;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import java.io.IOException;

/**
 * Decides whether statistics, an evaluation or an analysis has failed, before its run counts as
 * finished. The sites say so with their last sum, so a successful run does not wait for Python.
 */
final class AnalysisVerdict {
  private AnalysisVerdict() {}

  /**
   * Returns the cause, or null unless the run is a program of sums that ends without a result.
   *
   * @param digest of the final model, which has been stored with the sums
   */
  static String failureOf(Run run, boolean hasTotals, boolean hasError, String digest)
      throws IOException {
    if (!run.definition().runsProgramOfSums()
        || run.status().outcome() != RunStatus.State.FINISHED
        || hasTotals && !hasError) {
      return null;
    }
    if (!hasTotals) {
      return "the run was ended before its sums were complete: submit it again";
    }
    if (!run.definition().needsAppToDecode() && PythonDecoder.decode(run, digest).isEmpty()) {
      return PythonDecoder.errorOf(run).orElse(null);
    }
    return "the sites have found that the run has no result: 'anabranch run show %d' gives the cause"
        .formatted(run.id());
  }
}
