// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.optimizer;

import anabranch.udf.choice.Choices;

/** The server optimizers that a configuration can name. */
public final class ServerOptimizers {

  public static final Choices<ServerOptimizer> ALL =
      new Choices<>(
          ServerOptimizer.class, // a line each, in the order of the page
          Sgd.class,
          Momentum.class,
          ControlVariate.class,
          Adagrad.class,
          Adam.class,
          Yogi.class);

  private ServerOptimizers() {}
}
