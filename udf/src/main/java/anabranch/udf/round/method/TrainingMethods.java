// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.choice.Choices;

/** The methods that a configuration can name. */
public final class TrainingMethods {

  public static final Choices<TrainingMethod> ALL =
      new Choices<>(
          TrainingMethod.class, // a line each, in the order of the page
          FedAvg.class,
          Lag.class,
          Laq.class,
          Magnusson.class,
          FedCom.class,
          FedComGate.class,
          Scaffold.class,
          SignSgd.class,
          LotteryFl.class,
          Admm.class,
          PersonalTopK.class,
          Ditto.class,
          LocalHead.class);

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
