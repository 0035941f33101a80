// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static anabranch.udf.testkit.PolicyBuilder.policy;
import static anabranch.udf.testkit.UpdateBuilder.answer;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import anabranch.protocol.message.Contribution;
import anabranch.protocol.message.RoundOutcome;
import anabranch.udf.message.Order;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.round.clipping.ByNorm;
import anabranch.udf.round.weighting.UpdateWeighting;
import anabranch.udf.testkit.ControlPlane;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;

class UpdateWeightingTest {

  private static final int BUFFER = 1;

  private static final UpdateWeighting FED_NOVA =
      updates -> {
        double weight = updates.stream().mapToDouble(UpdateWeighting.Update::weight).sum();
        double mean = updates.stream().mapToDouble(u -> u.weight() * u.steps()).sum() / weight;
        return updates.stream().mapToDouble(u -> mean / u.steps()).toArray();
      };

  private static RecordHeader.Update send(
      ControlPlane plane, String client, long samples, double steps) {
    return plane.send(
        answer(client, plane.plan()).samples(samples).metrics(Map.of("steps", steps)));
  }

  /** What the orders and the report together multiply an update's delta with. */
  private static double factor(ControlPlane plane, RecordHeader.Update update, int segment) {
    double scale = plane.orderFor(update.id(), segment).scale();
    return segment == BUFFER ? scale : scale * plane.lastReport().mixing().reach();
  }

  @Test
  void outlierIsReportedUnderAWeighting() {
    ControlPlane plane =
        ControlPlane.running(
            policy().cohort(5).weighting(FED_NOVA, 1000).build(), "a", "b", "c", "d", "e");
    for (String client : new String[] {"a", "b", "c", "d", "e"}) {
      plane.send(answer(client, plane.plan()).norm(client.equals("c") ? 1000 : 1));
    }

    assertThat(plane.lastReport().note()).contains("c: ", "anabranch rollback 0");
  }

  @Test
  void factorsReachParametersButNotBuffersAndSurviveARestart() {
    ControlPlane plane =
        ControlPlane.running(policy().cohort(3).weighting(FED_NOVA, 1000).build(), "a", "b", "c");
    RecordHeader.Update c = send(plane, "c", 5, 400);
    plane.restart(Duration.ofSeconds(1));
    RecordHeader.Update a = send(plane, "a", 2, 3);
    RecordHeader.Update b = send(plane, "b", 9, 50);

    double mean = (2 * 3 + 9 * 50 + 5 * 400) / 16.0;
    assertThat(factor(plane, a, 0)).isCloseTo(mean / 3, within(1e-12));
    assertThat(factor(plane, b, 0)).isCloseTo(mean / 50, within(1e-12));
    assertThat(factor(plane, c, 0)).isCloseTo(mean / 400, within(1e-12));
    assertThat(factor(plane, c, BUFFER)).isEqualTo(1);
    assertThat(plane.lastReport().contributions())
        .extracting(Contribution::weight)
        .containsExactly(2L, 9L, 5L);
    assertThat(plane.lastReport().note()).isEmpty();
  }

  @Test
  void clippingMultipliesTheFactor() {
    ControlPlane plane =
        ControlPlane.running(
            policy()
                .clipping(new ByNorm(2))
                .weighting(updates -> new double[] {3, 0.5}, 10)
                .build(),
            "a",
            "b");
    RecordHeader.Update a = plane.send(answer("a", plane.plan()).norm(8));
    RecordHeader.Update b = plane.send(answer("b", plane.plan()).norm(1));

    assertThat(factor(plane, a, 0)).isCloseTo(3 * 2 / 8.0, within(1e-12));
    assertThat(factor(plane, b, 0)).isCloseTo(0.5, within(1e-12));
    assertThat(plane.lastReport().note()).contains("a: update clipped").doesNotContain("b:");
  }

  @Test
  void weightingSeesTheNormBeforeClippingAlsoAfterARestart() {
    UpdateWeighting normalizing =
        updates -> updates.stream().mapToDouble(u -> 1 / u.norm()).toArray();
    ControlPlane plane =
        ControlPlane.running(
            policy().clipping(new ByNorm(2)).weighting(normalizing, 10).build(), "a", "b");
    RecordHeader.Update a = plane.send(answer("a", plane.plan()).norm(8));
    plane.restart(Duration.ofSeconds(1));
    RecordHeader.Update b = plane.send(answer("b", plane.plan()).norm(0.25));

    assertThat(factor(plane, a, 0)).isCloseTo(1 / 8.0 * 2 / 8, within(1e-12));
    assertThat(factor(plane, b, 0)).isCloseTo(4, within(1e-12));
  }

  @Test
  void excessiveAndMissingStepsAreReplacedAndReported() {
    UpdateWeighting bySteps =
        updates -> updates.stream().mapToDouble(UpdateWeighting.Update::steps).toArray();
    ControlPlane plane =
        ControlPlane.running(policy().epochs(7).weighting(bySteps, 100).build(), "a", "b");
    int planned = plane.plan().training().stepsOf(ControlPlane.SAMPLES);
    RecordHeader.Update a = send(plane, "a", 10, 1e300);
    RecordHeader.Update b = plane.answer("b");

    assertThat(factor(plane, a, 0)).isCloseTo(100, within(1e-12));
    assertThat(factor(plane, b, 0)).isCloseTo(planned, within(1e-12));
    assertThat(plane.lastReport().note())
        .contains("a: reported steps capped at 100 by aggregation.max-steps")
        .contains("b: aggregation.weighting assumed the plan's " + planned + " steps");
  }

  @Test
  void weightingThatIgnoresStepsCausesNoNotice() {
    ControlPlane plane =
        ControlPlane.running(
            policy().weighting(updates -> new double[] {1, 2}, 100).build(), "a", "b");
    plane.answer("a");
    plane.answer("b");

    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.COMPLETED);
    assertThat(plane.lastReport().note()).isEmpty();
  }

  @Test
  void invalidFactorsAbandonTheRoundWithoutTouchingTheModel() {
    double[][] invalid = {
      null, {1}, {0, 0}, {1, -1}, {1, 1e42}, {1, Double.NaN}, {1, Double.POSITIVE_INFINITY}
    };
    for (double[] factors : invalid) {
      ControlPlane plane =
          ControlPlane.running(policy().weighting(updates -> factors, 100).build(), "a", "b");
      long version = plane.announcement().modelVersion();
      plane.answer("a");
      plane.answer("b");

      assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.ABANDONED);
      assertThat(plane.lastReport().note()).contains("must return 2 factors from 0 to 1e9");
      assertThat(plane.announcement().modelVersion()).isEqualTo(version);
      assertThat(plane.output.orders(Order.Fold.class)).isEmpty();
    }
  }
}
