// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.clipping;

import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Declaration;
import anabranch.udf.choice.DeclaresCapabilities;
import java.io.Serializable;

/**
 * Scales an update down by how large it is. What the round divides by stays the same, so a client
 * moves the model by at most the limit times its share of the samples, which {@code
 * round.max-samples} and {@code round.max-weight-ratio} bound.
 *
 * <p>A new way is a record with an {@link anabranch.udf.choice.Choice} on it, registered by a
 * {@link anabranch.udf.choice.ChoiceProvider}.
 */
public interface Clipping extends Serializable, DeclaresCapabilities {

  /** Whether it looks at norms, which are then measured of every update. */
  default boolean isOn() {
    return true;
  }

  /**
   * The greatest L2 norm with which an update counts as it is, at least 0; a larger one is scaled
   * down to it.
   *
   * @param weight of the update, at least 1
   * @param usualPull upper quartile of weight times norm in the round; infinite while it still
   *     takes updates
   */
  double limit(long weight, double usualPull);

  /** Whether the limit is known before the other updates are. */
  default boolean isFixed() {
    return limit(1, Double.POSITIVE_INFINITY) < Double.POSITIVE_INFINITY;
  }

  /**
   * A clipping's declaration with the defaults. It rules out {@link Capability#FIXED_NORM_LIMIT}
   * unless it supports it, which promises that {@link #limit} ignores both arguments.
   */
  static Declaration declarationOf(Clipping clipping) {
    if (!clipping.isOn()) {
      return Declaration.of(clipping);
    }
    boolean sameForAll =
        clipping.isFixed() && clipping.supports().contains(Capability.FIXED_NORM_LIMIT);
    return Declaration.of(clipping)
        .needingIf(clipping.isFixed(), Capability.DELTAS)
        .rulingOutIf(!sameForAll, Capability.FIXED_NORM_LIMIT);
  }
}
