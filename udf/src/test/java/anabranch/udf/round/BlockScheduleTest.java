// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.model.FrozenBlocks;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Stage;
import anabranch.udf.message.Order;
import anabranch.udf.stage.StageSchedule;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.Models;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** What the scores of a block schedule count for, and what its reports say. */
class BlockScheduleTest {
  private static final String LOSS = "heldOutLoss";

  /** Both stages run the whole model and train its head. */
  private static final ModelManifest LAYERS =
      Models.staged(new Stage(List.of(0, 2), List.of(1)), new Stage(List.of(1, 2), List.of(0)));

  private static final ModelManifest GROWING =
      Models.staged(new Stage(List.of(0), List.of()), new Stage(List.of(1, 2), List.of(0)));

  /** Frozen blocks have no turn of their own, which leaves one stage. */
  private static final ModelManifest UNDIVIDED =
      new ModelManifest(
          "tiny",
          Map.of(FrozenBlocks.SETTING, "0,1"),
          4,
          Models.MANIFEST.blocks(),
          Models.MANIFEST.segments());

  private ControlPlane plane;

  private static PolicyBuilder policy(StageSchedule.Order order, int rounds, int patience) {
    return PolicyBuilder.policy()
        .schedule(order, rounds)
        .stop(new StopPolicy(null, LOSS, null, patience));
  }

  private void start(ModelManifest manifest, PolicyBuilder policy) {
    plane = ControlPlane.loaded(manifest, policy.build());
    plane.checkIn("a");
    plane.checkIn("b");
  }

  /** One round for each loss. */
  private void report(double... losses) {
    for (double loss : losses) {
      for (String site : plane.plan().cohort()) {
        plane.send(UpdateBuilder.answer(site, plane.plan()).metrics(Map.of(LOSS, loss)));
      }
    }
  }

  private List<Long> best() {
    return plane.output.orders(Order.PublishBest.class).stream()
        .map(Order.PublishBest::modelVersion)
        .distinct()
        .toList();
  }

  private List<Boolean> partial() {
    return plane.reports().stream()
        .map(report -> new String(JsonRecords.encode(report), StandardCharsets.UTF_8))
        .map(json -> json.contains("\"partialNetwork\":true"))
        .toList();
  }

  @Test
  void everyRoundOfTheWholeNetworkCanHaveTheBestVersion() {
    for (ModelManifest manifest : List.of(LAYERS, Models.MANIFEST)) {
      start(manifest, policy(StageSchedule.Order.ROUND_ROBIN, 1, 0));
      report(5, 4, 4.5, 3, 2, 6);

      assertThat(best()).containsExactly(0L, 1L, 3L, 4L);
      assertThat(partial()).containsOnly(false);
    }
  }

  @Test
  void scoresOfAPartialNetworkAreLabelledAndSelectNoVersion() {
    start(GROWING, policy(StageSchedule.Order.ROUND_ROBIN, 1, 0));
    report(1, 4, 0.5, 3);

    assertThat(best()).containsExactly(1L, 3L);
    assertThat(partial()).containsExactly(true, false, true, false);
  }

  @Test
  void patienceWaitsForTheLastLayer() {
    start(LAYERS, policy(StageSchedule.Order.SEQUENTIAL, 3, 2));
    report(2, 3, 3, 3);
    assertThat(plane.announcement().state()).isEqualTo(Announcement.State.RUNNING);

    report(3);
    assertThat(plane.announcement().stateReason()).contains("no improvement on version 0");
  }

  @Test
  void evaluationsSelectAVersionBeforeTheLastLayerButDoNotEndTheRun() {
    start(LAYERS, policy(StageSchedule.Order.SEQUENTIAL, 4, 1).evaluation(1, 100));
    double[] lossOfVersion = {4, 3, 5, 5, 5, 5};
    while (plane.announcement().state() == Announcement.State.RUNNING) {
      report(lossOfVersion[(int) plane.announcement().modelVersion()]);
    }

    assertThat(best()).containsExactly(1L);
    assertThat(plane.announcement().modelVersion()).isEqualTo(5);
  }

  @Test
  void evaluationsSelectNoVersionOfAGrowingNetworkBeforeItsLastStage() {
    start(GROWING, policy(StageSchedule.Order.SEQUENTIAL, 2, 0).evaluation(1, 100));
    while (plane.announcement().modelVersion() < 4) {
      report(plane.announcement().modelVersion());
    }

    assertThat(best()).containsExactly(3L);
  }

  @ParameterizedTest
  @EnumSource(names = {"WHOLE", "ROUND_ROBIN", "SEQUENTIAL"})
  void reportSaysThatAnUndividedModelIsTrainedWhole(StageSchedule.Order order) {
    start(UNDIVIDED, PolicyBuilder.policy().schedule(order, 1));
    report(1);

    assertThat(plane.lastReport().note().contains("schedule.blocks has no effect"))
        .isEqualTo(order != StageSchedule.Order.WHOLE);
  }
}
