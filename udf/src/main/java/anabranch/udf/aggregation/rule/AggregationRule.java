// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.rule;

import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Declaration;
import anabranch.udf.choice.DeclaresCapabilities;
import java.io.Serializable;

/**
 * How the updates of a round combine, segment by segment. The result depends on which updates there
 * are and on their weights, never on the order in which they came.
 *
 * <p>A new rule is a record with an {@link anabranch.udf.choice.Choice} on it that is a {@link
 * SummingRule} or a {@link GatheringRule}, registered by a {@link
 * anabranch.udf.choice.ChoiceProvider}.
 */
public sealed interface AggregationRule extends Serializable, DeclaresCapabilities
    permits SummingRule, GatheringRule {

  /**
   * Whether an element that an update does not list has no part in it, and keeps its value where
   * nobody lists it. Otherwise it counts as 0, which is right for a change and wrong for a weight.
   */
  default boolean leavesOutUnlisted() {
    return false;
  }

  /** Whether its result says only which way to go, so that it is none for buffers and weights. */
  default boolean givesDirection() {
    return false;
  }

  /**
   * A rule's declaration with the defaults.
   *
   * <p>Secure aggregation and differential privacy need {@link Capability#LINEAR_SUM}. Clients then
   * compute the weighted values themselves and {@link SummingRule#add} may never be called, so only
   * a {@link SummingRule} with one sum can support it. Such a rule does so by {@link
   * SummingRule#isLinear} or {@link #supports}. A rule that also supports {@link
   * Capability#WEIGHTED_MEAN} may be bypassed altogether.
   */
  static Declaration declarationOf(AggregationRule rule) {
    boolean linear =
        rule instanceof SummingRule summing
            && summing.sums() == 1
            && !rule.leavesOutUnlisted()
            && !rule.givesDirection()
            && (summing.isLinear() || rule.supports().contains(Capability.LINEAR_SUM));
    boolean mean = linear && rule.supports().contains(Capability.WEIGHTED_MEAN);
    return Declaration.of(rule)
        .rulingOutIf(!linear, Capability.LINEAR_SUM)
        .rulingOutIf(!mean, Capability.WEIGHTED_MEAN)
        .rulingOut(rule.leavesOutUnlisted() ? Capability.ZERO_FILL : Capability.PER_ELEMENT_MEAN)
        .needingIf(rule instanceof GatheringRule, Capability.ALL_ELEMENTS, Capability.SAME_BLOCKS)
        .needingIf(rule.givesDirection(), Capability.DELTAS)
        .rulingOutIf(rule.givesDirection(), Capability.SCALABLE_UPDATES);
  }
}
