// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReport;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/** The deadline is one minute, its maximum one hour, and the quorum 2. */
class WaitForQuorumTest {

  private static final Duration MOST_OF_THE_MAXIMUM = Duration.ofMinutes(59);

  private static PolicyBuilder waiting() {
    return PolicyBuilder.policy().maxDeadline(Duration.ofHours(1)).waitForQuorum();
  }

  private static ControlPlane open(PolicyBuilder policy, String... clients) {
    ControlPlane plane = ControlPlane.running(policy.build(), clients);
    plane.visible();
    return plane;
  }

  @Test
  void silentClientKeepsItsRoundAlsoThroughARestart() {
    ControlPlane plane = open(waiting(), "a", "b");
    plane.answer("a");
    plane.pass(MOST_OF_THE_MAXIMUM);
    plane.restart(Duration.ofDays(3));
    plane.pass(Duration.ofSeconds(1));
    assertThat(plane.reports()).isEmpty();

    plane.answer("b");
    assertThat(plane.lastReport().round()).isEqualTo(1);
    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.COMPLETED);
  }

  @Test
  void clientThatLeavesAndReturnsKeepsItsRound() {
    ControlPlane plane = open(waiting(), "a", "b");
    plane.answer("a");
    plane.leave("b");
    plane.pass(MOST_OF_THE_MAXIMUM);
    assertThat(plane.reports()).isEmpty();

    plane.checkIn("b");
    plane.answer("b");
    assertThat(plane.reports())
        .extracting(RoundReport::outcome)
        .containsExactly(RoundOutcome.COMPLETED);
  }

  @Test
  void roundFailsAtTheMaximum() {
    ControlPlane plane = open(waiting(), "a", "b");
    plane.pass(MOST_OF_THE_MAXIMUM);
    assertThat(plane.reports()).isEmpty();

    plane.pass(Duration.ofMinutes(1));
    assertThat(plane.lastReport().failure()).isNotEmpty();
  }

  @Test
  void overdueRoundClosesAsSoonAsItHasItsQuorum() {
    ControlPlane plane = open(waiting().cohort(3).quorum(2), "a", "b", "c");
    plane.answer("a");
    plane.pass(Duration.ofMinutes(10));
    plane.answer("b");
    plane.pass(Duration.ofSeconds(1));

    assertThat(plane.reports())
        .extracting(RoundReport::outcome)
        .containsExactly(RoundOutcome.COMPLETED);
  }

  @Test
  void noRoundNumberIsUsedUpWhileAClientIsAway() {
    ControlPlane plane = open(waiting(), "a", "b");
    plane.answer("a");
    plane.leave("a");
    plane.answer("b");
    plane.visible();
    plane.pass(Duration.ofHours(3));
    assertThat(plane.reports()).hasSize(1);

    plane.checkIn("a");
    assertThat(plane.plan().round()).isEqualTo(2);
  }
}
