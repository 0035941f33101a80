// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.weighting;

import anabranch.udf.choice.Choices;

/** The update weightings that a configuration can name. */
public final class UpdateWeightings {

  public static final Choices<UpdateWeighting> ALL = Choices.registered(UpdateWeighting.class);

  private UpdateWeightings() {}
}
