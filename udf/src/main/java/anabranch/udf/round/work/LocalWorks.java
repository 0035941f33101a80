// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.work;

import anabranch.udf.choice.Choices;

/** The ways that a configuration can name. */
public final class LocalWorks {

  public static final Choices<LocalWork> ALL = Choices.registered(LocalWork.class);

  private LocalWorks() {}
}
