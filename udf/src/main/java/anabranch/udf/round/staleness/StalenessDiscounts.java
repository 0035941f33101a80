// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.staleness;

import anabranch.udf.choice.Choices;

/** The discounts that a configuration can name. */
public final class StalenessDiscounts {

  public static final Choices<StalenessDiscount> ALL = Choices.registered(StalenessDiscount.class);

  private StalenessDiscounts() {}
}
