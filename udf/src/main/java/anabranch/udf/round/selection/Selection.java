// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.selection;

import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Declaration;
import anabranch.udf.choice.DeclaresCapabilities;
import java.io.Serializable;

/**
 * Chooses among the updates of a round, and says what each counts, when all are there. It sees them
 * by their scalar products alone, from which every distance between updates and means of updates
 * follows.
 *
 * <p>A new way is a record with an {@link anabranch.udf.choice.Choice} on it, registered by a
 * {@link anabranch.udf.choice.ChoiceProvider}.
 */
public interface Selection extends Serializable, DeclaresCapabilities {

  /** Whether folding waits for it; otherwise every update counts as it comes. */
  default boolean isOn() {
    return true;
  }

  /** Updates without which it cannot tell, at least 1. */
  default int fewestUpdates() {
    return 1;
  }

  /**
   * The greatest weight that it may give, which the grid of the round is made for.
   *
   * @param weight greatest weight of an update by its samples
   */
  default long greatestWeight(long weight) {
    return weight;
  }

  /**
   * @param products scalar products of the updates' changes, each with each, in the order of client
   *     ids
   * @param weights ω of each by its samples, above 0
   * @return ω of each from now on, 0 for an update that does not count; at least one is above 0
   */
  long[] choose(double[][] products, long[] weights);

  /** A selection's declaration, with what comparing the updates of a round needs. */
  static Declaration declarationOf(Selection selection) {
    return Declaration.of(selection)
        .needingIf(
            selection.isOn(),
            Capability.INDIVIDUAL_UPDATES,
            Capability.SYNCHRONOUS,
            Capability.SAME_BLOCKS,
            Capability.ZERO_FILL)
        .rulingOutIf(selection.isOn(), Capability.ALL_UPDATES);
  }
}
