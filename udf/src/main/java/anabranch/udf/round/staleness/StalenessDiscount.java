// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.staleness;

import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Declaration;
import anabranch.udf.choice.DeclaresCapabilities;
import java.io.Serializable;

/**
 * What the changes of an update are multiplied with, by how old the model was that they started
 * from.
 *
 * <p>A new one is a record with an {@link anabranch.udf.choice.Choice} on it, registered by a
 * {@link anabranch.udf.choice.ChoiceProvider}.
 */
public interface StalenessDiscount extends Serializable, DeclaresCapabilities {

  /**
   * s(τ), above 0 and at most 1.
   *
   * @param staleness τ: versions that were made since the plan was opened that an update answers,
   *     or updates where each is mixed in by itself; 0 for the newest model
   */
  double of(long staleness);

  /** A discount's declaration. It rules out {@link Capability#ADDITIVE_STEP} by default. */
  static Declaration declarationOf(StalenessDiscount discount) {
    return Declaration.of(discount)
        .rulingOutIf(
            !discount.supports().contains(Capability.ADDITIVE_STEP), Capability.ADDITIVE_STEP);
  }
}
