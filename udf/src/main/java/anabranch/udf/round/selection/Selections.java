// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.selection;

import anabranch.udf.choice.Choices;

/** The selections that a configuration can name. */
public final class Selections {

  public static final Choices<Selection> ALL = Choices.registered(Selection.class);

  private Selections() {}
}
