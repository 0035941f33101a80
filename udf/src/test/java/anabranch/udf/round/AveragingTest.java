// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.udf.message.Order;
import anabranch.udf.stage.StageSchedule;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import org.junit.jupiter.api.Test;

/** When the averaged version moves, and when it is published. */
class AveragingTest {

  @Test
  void allBlocksMoveInEveryRoundAndThePublishedOneIsNeverOverwrittenByTheNext() {
    ControlPlane plane =
        ControlPlane.running(
            PolicyBuilder.policy()
                .average(0.5, 2)
                .limit(5)
                .schedule(StageSchedule.Order.ROUND_ROBIN, 1)
                .build(),
            "a",
            "b");
    for (int round = 0; round < 5; round++) {
      plane.answer("a");
      plane.answer("b");
    }
    plane.coordinator().publishAgain();

    assertThat(plane.output.orders(Order.Average.class))
        .filteredOn(order -> order.segment() == 0)
        .extracting(Order.Average::share)
        .containsExactly(1.0, 2.0 / 3, 4.0 / 7, 8.0 / 15, 16.0 / 31);
    assertThat(plane.output.orders(Order.PublishAverage.class))
        .filteredOn(order -> order.segment() == 0)
        .extracting(order -> order.modelVersion() + " in " + order.slot())
        .containsExactly("2 in 1", "4 in 0", "5 in 1", "5 in 1");
  }
}
