// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.optimizer;

import anabranch.udf.choice.Choices;

/** The server optimizers that a configuration can name. */
public final class ServerOptimizers {

  public static final Choices<ServerOptimizer> ALL = Choices.registered(ServerOptimizer.class);

  private ServerOptimizers() {}
}
