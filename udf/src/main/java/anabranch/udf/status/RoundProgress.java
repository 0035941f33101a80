// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.status;

import anabranch.protocol.message.Plan;
import anabranch.udf.round.lifecycle.Phase;

/**
 * A snapshot of the coordinator's progress.
 *
 * @param round the latest round, including failed ones; 0 before the first
 * @param newestPlan the latest plan that trains, or null
 * @param open null between rounds
 * @param completed the rounds that count against the limit
 * @param limit 0 for none
 */
public record RoundProgress(
    long round,
    long modelVersion,
    Phase phase,
    Plan newestPlan,
    Updates open,
    long completed,
    long limit) {

  /**
   * The updates of the open round.
   *
   * @param evaluation whether clients only measure the model
   */
  public record Updates(int received, int quorum, int selected, boolean evaluation) {}
}
