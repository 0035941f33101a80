// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.clipping;

import anabranch.udf.choice.Choices;

/** The ways of clipping that a configuration can name. */
public final class Clippings {

  public static final Choices<Clipping> ALL = Choices.registered(Clipping.class);

  private Clippings() {}
}
