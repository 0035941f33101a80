// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.trigger;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * Nobody waits for the slow, and what they send counts later.
 *
 * @param staleness versions that an update may be behind
 */
@Choice(
    name = "semi-synchronous",
    purpose =
        "Ends when `round.quorum` updates have arrived. Slower sites count in a later" + " round.")
public record SemiSynchronous(@Parameter(fallback = 4, from = 1, to = 1000) int staleness)
    implements RoundTrigger {

  @Override
  public boolean isDue(Progress progress) {
    return true;
  }

  @Override
  public int mostStaleness() {
    return staleness;
  }
}
