// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import anabranch.protocol.message.Announcement;
import anabranch.udf.message.Order;
import anabranch.udf.round.section.StateSection;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class HeldOutScoresTest {
  private static final String AUC = "heldOutAuc";
  private ControlPlane plane;

  private static PolicyBuilder stoppingBy(String metric) {
    return PolicyBuilder.policy()
        .cohort(3)
        .quorum(2)
        .minAvailable(2)
        .stop(new StopPolicy(null, metric, null, 2));
  }

  private void round(Map<String, Double> scores) {
    plane.coordinator().announceAgain();
    for (String site : plane.plan().cohort()) {
      plane.send(UpdateBuilder.answer(site, plane.plan()).metrics(Map.of(AUC, scores.get(site))));
    }
  }

  private List<Long> best() {
    return plane.output.orders(Order.PublishBest.class).stream()
        .map(Order.PublishBest::modelVersion)
        .distinct()
        .toList();
  }

  @Test
  void lateJoinerWithHardCasesDoesNotStopAnImprovingRun() {
    plane = ControlPlane.running(stoppingBy(AUC).build(), "a", "b", "c");
    round(Map.of("a", 0.80, "b", 0.80));
    plane.restart(Duration.ZERO);
    round(Map.of("a", 0.81, "b", 0.81, "c", 0.50));
    round(Map.of("a", 0.82, "b", 0.82, "c", 0.51));

    assertThat(best()).containsExactly(0L, 1L, 2L);
    assertThat(plane.announcement().state()).isEqualTo(Announcement.State.RUNNING);
  }

  @Test
  void lateJoinerWithEasyCasesDoesNotMakeAWorseVersionTheBest() {
    plane = ControlPlane.running(stoppingBy(AUC).build(), "a", "b", "c");
    round(Map.of("a", 0.70, "b", 0.70));
    round(Map.of("a", 0.69, "b", 0.69, "c", 0.99));
    round(Map.of("a", 0.68, "b", 0.68, "c", 0.98));

    assertThat(best()).containsExactly(0L);
    assertThat(plane.announcement().stateReason()).contains("no improvement on version 0");
  }

  @ParameterizedTest
  @ValueSource(longs = {1, 2, 3, 4, 5, 6})
  void changingCohortsDoNotStopAnImprovingRun(long seed) {
    plane =
        ControlPlane.running(stoppingBy(AUC).cohort(2).seed(seed).build(), "a", "b", "c", "d", "e");
    for (int round = 0; round < 30; round++) {
      double gain = round / 1e3;
      round(
          Map.of(
              "a", 0.9 + gain, "b", 0.8 + gain, "c", 0.7 + gain, "d", 0.6 + gain, "e", 0.5 + gain));
      assertThat(plane.announcement().state()).isEqualTo(Announcement.State.RUNNING);
    }
  }

  @Test
  void heldOutScoresAreWeightedByHeldOutRowsAndTheLossByTrainingRows() {
    plane = ControlPlane.running(PolicyBuilder.policy().build(), "a", "b");
    plane.send(
        UpdateBuilder.answer("a", plane.plan())
            .samples(9)
            .metrics(Map.of("heldOutAccuracy", 1.0, "heldOutSamples", 20.0, "loss", 1.0)));
    plane.send(
        UpdateBuilder.answer("b", plane.plan())
            .samples(1)
            .metrics(Map.of("heldOutAccuracy", 0.5, "heldOutSamples", 80.0, "loss", 2.0)));

    assertThat(plane.lastReport().metrics().get("heldOutAccuracy"))
        .isCloseTo((20 + 40) / 100.0, within(1e-12));
    assertThat(plane.lastReport().metrics().get("loss")).isCloseTo(1.1, within(1e-12));
  }

  @Test
  void invitationCapsTheHeldOutRows() {
    plane = ControlPlane.running(PolicyBuilder.policy().build(), "a", "b");
    plane.coordinator().limitSamples(client -> 30);
    plane.send(
        UpdateBuilder.answer("a", plane.plan()).metrics(Map.of(AUC, 1.0, "heldOutSamples", 10.0)));
    plane.send(
        UpdateBuilder.answer("b", plane.plan()).metrics(Map.of(AUC, 0.0, "heldOutSamples", 1e300)));

    assertThat(plane.lastReport().metrics()).containsEntry(AUC, 0.25);
  }

  @Test
  void unknownMetricIsReportedWithTheKnownOnes() {
    plane = ControlPlane.running(stoppingBy("heldOutAUC").build(), "a", "b");
    round(Map.of("a", 0.8, "b", 0.8));

    assertThat(plane.lastReport().note()).startsWith("stop.metric:").contains("'heldOutAUC'", AUC);

    plane.send(UpdateBuilder.answer("a", plane.plan()).metrics(Map.of("anabranch.untrained", 1.0)));
    plane.send(UpdateBuilder.answer("b", plane.plan()).metrics(Map.of(AUC, 0.8)));
    assertThat(plane.lastReport().note()).endsWith("Sites reported " + AUC);
  }

  @Test
  void storedScoresOpen() throws IOException {
    String halfAtSiteAOnTenRows = "000161" + "3fe0000000000000" + "000000000000000a";
    plane = ControlPlane.running(stoppingBy(AUC).build(), "a", "b");
    round(Map.of("a", 0.9, "b", 0.9));
    StateSection section = plane.coordinator().state().control.bestScores();
    section.read(
        new DataInputStream(
            new ByteArrayInputStream(HexFormat.of().parseHex("00000013" + halfAtSiteAOnTenRows))));
    round(Map.of("a", 0.6, "b", 0.1));

    assertThat(section.name()).isEqualTo("best-scores");
    assertThat(best()).containsExactly(0L, 1L);
  }
}
