// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Topic;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Contribution;
import anabranch.protocol.message.Plan;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.round.trigger.SemiSynchronous;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ProvisionalCountTest {
  private ControlPlane plane;

  private void open(PolicyBuilder policy) {
    plane = ControlPlane.loaded(policy.build());
    plane.checkIn("a", 40);
    plane.receive(
        new RecordHeader.CheckIn(
            new RecordId(Topic.CLIENTS, 0, 99, 0),
            new ClientCheckIn(
                "b",
                UpdateBuilder.session("b"),
                ClientCheckIn.Status.READY,
                1,
                0,
                "test features=provisional-count")));
  }

  private static PolicyBuilder uncapped() {
    return PolicyBuilder.policy()
        .maxWeightRatio(Double.POSITIVE_INFINITY)
        .maxSamples(1_000_000_000_000L);
  }

  private List<Long> weights(long a, long b) {
    plane.send(UpdateBuilder.answer("a", plane.plan()).samples(a));
    plane.send(UpdateBuilder.answer("b", plane.plan()).samples(b));
    return plane.lastReport().contributions().stream().map(Contribution::weight).toList();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void firstUpdateHasItsFullWeightInEitherOrderAndThroughARestart(boolean checkInComesFirst) {
    open(uncapped());
    if (checkInComesFirst) {
      plane.checkIn("b", 4_000);
    }
    plane.restart(Duration.ofSeconds(1));

    assertThat(weights(40, 4_000)).containsExactly(40L, 4_000L);
    assertThat(plane.lastReport().note()).isEmpty();
    assertThat(weights(40, 5_000)).as("the count is now declared").containsExactly(40L, 4_000L);
  }

  @Test
  void invitationAndDeclaredCountsStillCap() {
    open(uncapped());
    plane.coordinator().limitSamples(client -> 500);

    assertThat(weights(90, 4_000)).containsExactly(40L, 500L);
    assertThat(plane.lastReport().note()).contains("--max-samples", "in its check-in");
  }

  @Test
  void maxSamplesStillCaps() {
    open(uncapped().maxSamples(300));

    assertThat(weights(40, 4_000)).containsExactly(40L, 300L);
  }

  @Test
  void markDoesNotEvadeTheWeightRatio() {
    open(uncapped().maxWeightRatio(2));

    assertThat(weights(40, 4_000)).last().isEqualTo(1L);
  }

  @Test
  void staleFirstUpdateKeepsItsWeight() {
    open(uncapped().trigger(new SemiSynchronous(4)).quorum(1).minAvailable(2));
    Plan first = plane.plan();
    plane.answer("a");
    plane.send(UpdateBuilder.answer("b", first).samples(4_000));
    plane.visible();

    assertThat(plane.lastReport().contributions())
        .extracting(Contribution::weight)
        .containsExactly(4_000L);
  }
}
