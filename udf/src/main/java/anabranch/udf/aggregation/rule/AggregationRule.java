// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.rule;

import java.io.Serializable;

/**
 * How the updates of a round combine, segment by segment. The result depends on which updates there
 * are and on their weights, never on the order in which they came.
 *
 * <p>A new rule is a record with an {@link anabranch.udf.choice.Choice} on it that is a {@link
 * SummingRule} or a {@link GatheringRule}, and a line in {@link AggregationRules}.
 */
public sealed interface AggregationRule extends Serializable permits SummingRule, GatheringRule {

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
}
