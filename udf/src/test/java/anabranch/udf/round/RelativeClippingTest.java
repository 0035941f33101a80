// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static anabranch.udf.testkit.PolicyBuilder.policy;
import static anabranch.udf.testkit.UpdateBuilder.answer;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.message.Contribution;
import anabranch.udf.message.Order;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.round.clipping.Relative;
import anabranch.udf.round.trigger.SemiSynchronous;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Updates that are too large beside the others of their round. */
class RelativeClippingTest {

  private static final int BUFFER = 1;

  private static PolicyBuilder settings() {
    return policy().clipping(new Relative(4));
  }

  private static UpdateBuilder update(ControlPlane plane, String client, double norm) {
    return answer(client, plane.plan()).norm(norm).bufferNorm(1);
  }

  private static List<Order.Fold> folds(ControlPlane plane, RecordHeader.Update of, int segment) {
    return plane.output.orders(Order.Fold.class).stream()
        .filter(fold -> fold.payload().equals(of.id()) && fold.segment() == segment)
        .toList();
  }

  private static Order.Fold last(List<Order.Fold> folds) {
    return folds.get(folds.size() - 1);
  }

  @Test
  void updateIsTakenBackAndCountsScaledDownWhereverItCame() {
    for (int place = 0; place < 3; place++) {
      ControlPlane plane = ControlPlane.running(settings().cohort(4).build(), "a", "b", "c", "d");
      RecordHeader.Update large = null;
      for (int i = 0; i < 4; i++) {
        if (i == place) {
          large = plane.send(update(plane, "d", 80));
        } else {
          plane.send(update(plane, List.of("a", "b", "c").get(i > place ? i - 1 : i), 1));
        }
      }

      long weight = ControlPlane.SAMPLES;
      assertThat(folds(plane, large, 0))
          .extracting(Order.Fold::weight)
          .containsExactly(weight, -weight, weight);
      assertThat(folds(plane, large, 0))
          .extracting(Order.Fold::scale)
          .containsExactly(1.0, 1.0, 4 / 80.0);
      assertThat(last(folds(plane, large, BUFFER)).scale()).isEqualTo(1);
      assertThat(plane.output.orders(Order.Fold.class)).hasSize((3 + 3) * 5);
      assertThat(plane.lastReport().note()).startsWith("1 of 4 updates scaled down");
      assertThat(plane.lastReport().contributions())
          .extracting(Contribution::scale)
          .containsExactly(1.0, 1.0, 1.0, 4 / 80.0);
    }
  }

  @Test
  void buffersAreMeasuredApart() {
    ControlPlane plane = ControlPlane.running(settings().build(), "a", "b");
    plane.send(update(plane, "a", 1));
    RecordHeader.Update large = plane.send(update(plane, "b", 1).bufferNorm(16));

    assertThat(last(folds(plane, large, 0)).scale()).isEqualTo(1);
    assertThat(last(folds(plane, large, BUFFER)).scale()).isEqualTo(1);
    assertThat(last(folds(plane, large, BUFFER)).clip()).isEqualTo(4 / 16.0);
    assertThat(plane.lastReport().contributions())
        .extracting(Contribution::bufferScale)
        .containsExactly(1.0, 0.25);
  }

  /** In parts too, of which each is folded as it comes. */
  @Test
  void similarUpdatesAreFoldedOnceAsTheyCome() {
    ControlPlane plane = ControlPlane.running(settings().build(), "a", "b");
    RecordHeader.Update part = plane.send(update(plane, "a", 4).part(0, 2, 0, 1));
    assertThat(folds(plane, part, 0)).hasSize(1);
    plane.send(update(plane, "a", 1).part(1, 2, 2, 3, 4));
    plane.send(update(plane, "b", 1.1));

    assertThat(plane.output.orders(Order.Fold.class)).hasSize(2 * 5);
    assertThat(plane.lastReport().note()).isEmpty();
  }

  @Test
  void restartInMidRoundChangesNothing() {
    ControlPlane plane = ControlPlane.running(settings().build(), "a", "b");
    RecordHeader.Update large = plane.send(update(plane, "b", 80));
    plane.restart(Duration.ofSeconds(1));
    plane.send(update(plane, "a", 1));

    assertThat(last(folds(plane, large, 0)).scale()).isEqualTo(4 / 80.0);
  }

  @Test
  void staleUpdateIsMeasuredBesideThoseOfTheRoundThatItCountsIn() {
    ControlPlane plane =
        ControlPlane.running(
            settings().cohort(3).quorum(2).minAvailable(4).trigger(new SemiSynchronous(2)).build(),
            "a",
            "b",
            "c",
            "d");
    plane.visible();
    var first = plane.plan();
    String slow = first.cohort().get(2);
    plane.send(update(plane, first.cohort().get(0), 1));
    plane.send(update(plane, first.cohort().get(1), 1));
    plane.visible();

    RecordHeader.Update large = plane.send(answer(slow, first).norm(80).bufferNorm(1));
    plane.send(update(plane, plane.plan().cohort().get(0), 1));

    assertThat(last(folds(plane, large, 0)).scale()).isEqualTo(4 / 80.0 / 2);
  }

  @Test
  void declaredSamplesCountUpToAMultipleOfWhatOthersHave() {
    ControlPlane plane =
        ControlPlane.loaded(policy().cohort(3).maxSamples(1_000_000).maxWeightRatio(5).build());
    plane.checkIn("a", 10);
    plane.checkIn("b", 20);
    plane.checkIn("c", 1_000_000_000_000L);
    for (String client : List.of("a", "b", "c")) {
      plane.send(answer(client, plane.plan()).samples(1_000_000_000_000L));
    }

    assertThat(plane.lastReport().contributions())
        .extracting(Contribution::weight)
        .containsExactly(10L, 20L, 100L);
  }
}
