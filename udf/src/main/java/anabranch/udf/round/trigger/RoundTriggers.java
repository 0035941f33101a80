// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.trigger;

import anabranch.udf.choice.Choices;

/** The triggers that a configuration can name. */
public final class RoundTriggers {

  public static final Choices<RoundTrigger> ALL = Choices.registered(RoundTrigger.class);

  private RoundTriggers() {}
}
