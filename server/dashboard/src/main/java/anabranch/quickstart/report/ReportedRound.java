// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart.report;

import anabranch.protocol.message.RoundReport;
import anabranch.training.evaluation.Evaluation;
import java.util.List;
import java.util.Optional;
import java.util.OptionalDouble;

/**
 * A round as a run's report tells it.
 *
 * @param report of the job
 * @param evaluation of the round's version on the test data; empty when it was not evaluated
 */
public record ReportedRound(RoundReport report, Optional<Evaluation> evaluation) {

  /** What models are judged by, in [0, 1]. */
  public OptionalDouble score() {
    return evaluation.map(e -> OptionalDouble.of(e.score())).orElse(OptionalDouble.empty());
  }

  /** The blocks that were trained, such as {@code 0-3}; a dash when there were none. */
  public String blocks() {
    if (report.plan() == null) {
      return "-";
    }
    List<Integer> trained = report.plan().trainedBlocks();
    int first = trained.get(0);
    int last = trained.get(trained.size() - 1);
    return first == last ? Integer.toString(first) : first + "-" + last;
  }

  /** Clients whose updates counted, of those that were drawn. */
  public String clients() {
    return report.contributions().size() + "/" + report.cohort().clientIds().size();
  }

  /** Records that came and did not count, but were not at fault. */
  public long missed() {
    return report.ledger().late() + report.ledger().surplus() + report.ledger().expired();
  }
}
