// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.choice.Choices;

/** The methods that a configuration can name. */
public final class TrainingMethods {

  public static final Choices<TrainingMethod> ALL = Choices.registered(TrainingMethod.class);

  private TrainingMethods() {}

  /** The one that settings ask for. */
  public static TrainingMethod of(TrainingSettings training) {
    String text = training.extra().get(MethodTerms.KEY);
    return text == null ? new FedAvg() : ALL.parse(text);
  }

  /** Settings that ask for one. */
  public static TrainingSettings ask(TrainingMethod method, TrainingSettings training) {
    return method instanceof FedAvg
        ? training
        : training.withExtra(MethodTerms.KEY, ALL.format(method));
  }
}
