// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.sampling;

import anabranch.udf.choice.Choices;

/** The ways of sampling that a configuration can name. */
public final class ClientSamplings {

  public static final Choices<ClientSampling> ALL = Choices.registered(ClientSampling.class);

  private ClientSamplings() {}
}
