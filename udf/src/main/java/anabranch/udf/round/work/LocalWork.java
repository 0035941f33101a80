// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.work;

import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Declaration;
import anabranch.udf.choice.DeclaresCapabilities;
import java.io.Serializable;

/**
 * How much clients train between two aggregations, as a share of what {@code training.epochs} or
 * {@code training.steps} says.
 *
 * <p>A new way is a record with an {@link anabranch.udf.choice.Choice} on it, registered by a
 * {@link anabranch.udf.choice.ChoiceProvider}.
 */
public interface LocalWork extends Serializable, DeclaresCapabilities {

  /** Whether it goes by how similar the updates of a round are, which is then to be measured. */
  default boolean isAdaptive() {
    return false;
  }

  /**
   * The share in the next round, above 0 and at most 1.
   *
   * @param share in the last
   * @param similarity mean cosine between the updates of the last round, from −1 to 1
   */
  default double next(double share, double similarity) {
    return 1;
  }

  /** The declaration of an adaptation, with what it needs if it {@link #isAdaptive}. */
  static Declaration declarationOf(LocalWork work) {
    return Declaration.of(work)
        .needingIf(work.isAdaptive(), Capability.SIMILARITY, Capability.SAME_BLOCKS);
  }
}
