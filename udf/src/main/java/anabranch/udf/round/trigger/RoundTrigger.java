// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.trigger;

import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Declaration;
import anabranch.udf.choice.DeclaresCapabilities;
import java.io.Serializable;

/**
 * When a round makes its version, and which updates count in it. Whatever it says, a round ends at
 * its deadline, and fails there without a quorum.
 *
 * <p>A new way is a record with an {@link anabranch.udf.choice.Choice} on it, registered by a
 * {@link anabranch.udf.choice.ChoiceProvider}.
 */
public interface RoundTrigger extends Serializable, DeclaresCapabilities {

  /**
   * What has come in a round.
   *
   * @param complete updates that are complete, those that answer earlier plans included
   * @param awaited complete updates after which nobody else is waited for: {@code cohort.size}, or
   *     fewer where fewer were drawn or some of them have left
   * @param quorum complete updates without which the round fails
   */
  record Progress(int complete, int awaited, int quorum) {}

  /** Whether the round ends now, before its deadline. It is not asked below the quorum. */
  boolean isDue(Progress progress);

  /**
   * Versions that may have been made since a plan was opened for its updates to count all the same;
   * 0 if only those count that answer the open plan. A failed round counts as a version here.
   */
  default int mostStaleness() {
    return 0;
  }

  /**
   * Whether {@code cohort.size} clients train at any time: a plan then draws only as many as have
   * answered since the one before. Otherwise each draws so many.
   */
  default boolean isContinuous() {
    return false;
  }

  /**
   * α, if updates are mixed into the model one after the other, each by this times its discount,
   * whatever its samples; 0 if the model moves by their mean.
   */
  default double mixing() {
    return 0;
  }

  /** A trigger's declaration, with what follows from its staleness and its mixing. */
  static Declaration declarationOf(RoundTrigger trigger) {
    boolean stale = trigger.mostStaleness() > 0;
    boolean mixes = trigger.mixing() > 0;
    return Declaration.of(trigger)
        .rulingOutIf(stale, Capability.SYNCHRONOUS)
        // The mean of old weights would undo the rounds since.
        .needingIf(stale && !mixes, Capability.DELTAS)
        .needingIf(mixes, Capability.WEIGHTED_MEAN, Capability.SAME_BLOCKS)
        .rulingOutIf(mixes, Capability.ADDITIVE_STEP, Capability.SCALABLE_UPDATES);
  }
}
