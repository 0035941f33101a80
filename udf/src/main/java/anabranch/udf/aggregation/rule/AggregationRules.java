// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.rule;

import anabranch.udf.choice.Choices;

/** The rules that a configuration can name. */
public final class AggregationRules {

  public static final Choices<AggregationRule> ALL = Choices.registered(AggregationRule.class);

  private AggregationRules() {}
}
