// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.trigger;

import anabranch.udf.choice.Choice;

/** Everybody is waited for until the deadline. */
@Choice(
    name = "synchronous",
    purpose =
        "Ends when `cohort.size` updates have arrived, or no more are expected. Later"
            + " updates are discarded.",
    source = "McMahan et al., arXiv 1602.05629")
public record Synchronous() implements RoundTrigger {

  @Override
  public boolean isDue(Progress progress) {
    return progress.complete() >= progress.awaited();
  }
}
