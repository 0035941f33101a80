// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import java.util.List;

/** The methods that a plan can ask clients for. */
public final class ClientMethods {

  /**
   * In the order in which they change what is encoded. Error feedback is the last: its residual is
   * what is missing of all that the others wanted to send.
   */
  public static final List<ClientMethod> ALL =
      List.of( // a line each
          new Innovations(),
          new LazyUploads(),
          new ShrinkingGrid(),
          new LocalSteps(),
          new GradientTracking(),
          new ControlVariates(),
          new Signum(),
          new LotteryTicket(),
          new AdmmPruning(),
          new PersonalOffset(),
          new SecondModel(),
          new PersonalHead(),
          new ErrorFeedback());

  private ClientMethods() {}
}
