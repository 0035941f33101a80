// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static anabranch.udf.testkit.PolicyBuilder.policy;
import static anabranch.udf.testkit.UpdateBuilder.answer;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.Ledger;
import anabranch.protocol.message.MissingRecord;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RoundOutcome;
import anabranch.udf.message.Order;
import anabranch.udf.message.PendingAnnouncement;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.junit.jupiter.api.Test;

class RestoreTest {

  private final ControlPlane plane = ControlPlane.running(policy().build(), "a", "b");

  @Test
  void outageDoesNotCountAgainstTheDeadline() {
    plane.visible();
    plane.pass(Duration.ofSeconds(40));
    plane.restart(Duration.ofMinutes(4));

    plane.pass(Duration.ofSeconds(19));
    assertThat(plane.reports()).isEmpty();
    plane.pass(Duration.ofSeconds(1));

    assertThat(plane.reports()).hasSize(1);
  }

  @Test
  void roundLastsAsLongAsEverThoughTheJobMovesToMachinesWhoseClocksAreWrong() {
    plane.visible();
    plane.pass(Duration.ofSeconds(20));
    plane.restart(Duration.ofHours(-1));
    plane.pass(Duration.ofSeconds(20));
    plane.restart(Duration.ofHours(2));

    plane.pass(Duration.ofSeconds(19));
    assertThat(plane.reports()).isEmpty();
    plane.pass(Duration.ofSeconds(1));

    assertThat(plane.reports()).hasSize(1);
  }

  @Test
  void backoffLastsNoLongerThoughTheJobMovesToAMachineWhoseClockIsBehind() {
    plane.visible();
    plane.pass(PolicyBuilder.DEADLINE);
    assertThat(plane.announcement().plan()).isNull();

    plane.restart(Duration.ofHours(-1));
    plane.pass(Duration.ofSeconds(10));

    assertThat(plane.announcement().plan()).isNotNull();
  }

  @Test
  void planInTheSnapshotIsVisibleAfterTheRestore() {
    plane.restart(Duration.ofSeconds(5));

    plane.pass(PolicyBuilder.DEADLINE);
    assertThat(plane.reports()).hasSize(1);
  }

  @Test
  void waitForClientsGoesOnAfterTheOutage() {
    ControlPlane lonely = ControlPlane.running(policy().build(), "a", "b");
    lonely.leave("b");
    lonely.passDeadline();
    lonely.pass(Duration.ofSeconds(31));

    lonely.restart(Duration.ofMinutes(3));
    lonely.pass(Duration.ofSeconds(29));
    assertThat(lonely.reports()).hasSize(1);
    lonely.pass(Duration.ofSeconds(1));

    assertThat(lonely.lastReport().outcome()).isEqualTo(RoundOutcome.NO_ELIGIBLE_CLIENTS);
  }

  /** Grids, bounds and sketches of one configuration are no use under another. */
  @Test
  void restartWithAnotherConfigurationAbandonsThePlan() {
    ControlPlane old = ControlPlane.running(policy().build(), "a", "b");
    Plan abandoned = old.plan();
    old.send(answer("a", abandoned).part(0, 2, 2));
    ControlPlane restored = old.twin(policy().learningRate(0.5).build());

    restored.coordinator().resumeAfterRestore(restored.now());

    assertThat(restored.lastReport().outcome()).isEqualTo(RoundOutcome.ABANDONED);
    assertThat(restored.lastReport().failure()).contains("restarted with changed settings");
    assertThat(restored.announcement().receipts().planId()).isEqualTo(abandoned.planId());
    assertThat(restored.output.orders(Order.Discard.class)).hasSize(5);
    assertThat(restored.plan().round()).isEqualTo(2);
    assertThat(restored.plan().previousPlanId()).isEqualTo(abandoned.planId());
    assertThat(restored.coordinator().state().ledger.toLedger())
        .isEqualTo(new Ledger(1, 0, 0, 0, 0, 0, 1, 0));
  }

  @Test
  void roundOfWhichARecordIsGoneFromTheLogIsAbandonedAndTheNextOpens() {
    Plan plan = plane.plan();
    RecordHeader.Update answer = plane.answer("a");
    RecordHeader missing =
        new RecordHeader.Missing(
            UpdateBuilder.id(0), new MissingRecord(answer.id().partition(), answer.id().offset()));

    plane.receive(missing);

    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.ABANDONED);
    assertThat(plane.lastReport().note()).contains("is missing from the updates topic");
    assertThat(plane.output.orders(Order.Discard.class)).hasSize(5);
    assertThat(plane.plan().previousPlanId()).isEqualTo(plan.planId());

    plane.receive(missing);

    assertThat(plane.output.rejected).extracting("reason").containsExactly("GONE");
    assertThat(plane.reports()).hasSize(1);
  }

  @Test
  void restartWithTheSameConfigurationKeepsThePlan() {
    ControlPlane restored = plane.twin(policy().build());

    restored.coordinator().resumeAfterRestore(restored.now());

    assertThat(restored.output.drafts).isEmpty();
  }

  @Test
  void restartWithTheKeyFileInAnotherFolderKeepsThePlan() {
    String text = "protection.job-key: %s\nprotection.key-file: /%s/job.key\nseed: 2";
    ControlPlane old = ControlPlane.running(policy().build(text.formatted("ab", "old")), "a", "b");
    ControlPlane moved = old.twin(policy().build(text.formatted("ab", "new")));
    ControlPlane rekeyed = old.twin(policy().build(text.formatted("cd", "new")));

    moved.coordinator().resumeAfterRestore(moved.now());
    rekeyed.coordinator().resumeAfterRestore(rekeyed.now());

    assertThat(moved.output.drafts).isEmpty();
    assertThat(rekeyed.lastReport().outcome()).isEqualTo(RoundOutcome.ABANDONED);
  }

  @Test
  void rewindMakesTheOldValuesTheNewestVersion() {
    ControlPlane old = plane.twin();
    advance(plane, 2);
    List<Announcement> heads = heads(plane);
    Announcement head = heads.get(0);

    old.coordinator().rewind(heads, old.now());

    List<Order.Publish> orders = old.output.republished();
    assertThat(orders).hasSize(5);
    Announcement renumbered = old.output.drafts.get(0).announcement();
    assertThat(renumbered.incarnation()).isEqualTo(head.incarnation() + 1);
    assertThat(renumbered.sequence()).isEqualTo(head.sequence() + 1);
    assertThat(renumbered.modelVersion()).isEqualTo(head.modelVersion() + 1);
    for (int block = 0; block < 3; block++) {
      BlockVersion announced = head.blocks().get(block);
      BlockVersion rolledBack = renumbered.blocks().get(block);
      assertThat(rolledBack.version()).isGreaterThan(announced.issued() + 1);
      assertThat(rolledBack.version() % 4).isNotEqualTo(announced.version() % 4);
      assertThat(rolledBack.digest())
          .isEqualTo(plane.output.drafts.get(0).announcement().blocks().get(block).digest());
    }
    assertThat(orders.get(0).version()).isEqualTo(renumbered.blocks().get(0).version());
  }

  @Test
  void rewindEndsTheRoundOfTheStateAndTellsOfTheOneItAbandons() {
    Plan early = plane.plan();
    plane.send(answer("a", early).part(0, 2, 0, 1));
    ControlPlane old = plane.twin();
    plane.send(answer("a", early).part(1, 2, 2, 3, 4));
    plane.answer("b");
    advance(plane, 1);
    Plan abandoned = plane.plan();

    old.coordinator().rewind(heads(plane), old.now());

    assertThat(old.output.orders(Order.Discard.class)).hasSize(5);
    assertThat(old.lastReport().outcome()).isEqualTo(RoundOutcome.ABANDONED);
    assertThat(old.lastReport().plan().planId()).isEqualTo(abandoned.planId());
    assertThat(old.output.drafts.get(0).announcement().receipts().planId())
        .as("of the first announcement; a client takes one without for the loss of its update")
        .isEqualTo(abandoned.planId());
    old.send(answer("a", early));
    old.send(answer("a", abandoned));
    assertThat(old.coordinator().state().ledger.toLedger().late()).isEqualTo(2);
    assertThat(old.coordinator().state().ledger.toLedger().received()).isEqualTo(2);
    assertThat(old.coordinator().state().traffic.recordBytes()).isEqualTo(2 * 168);
  }

  @Test
  void rewindGoesOnWithNewRounds() {
    ControlPlane old = plane.twin();
    advance(plane, 3);
    long newestRound = plane.plan().round();

    old.coordinator().rewind(heads(plane), old.now());
    old.checkIn("a");

    assertThat(old.plan().round()).isEqualTo(newestRound + 1);
    assertThat(old.plan().previousPlanId()).isEqualTo(plane.plan().planId());
    old.answer("a");
    old.answer("b");
    assertThat(old.announcement().modelVersion()).as("4 has the old weights").isEqualTo(5);
  }

  private static void advance(ControlPlane plane, int rounds) {
    for (int round = 0; round < rounds; round++) {
      Plan plan = plane.plan();
      plane.send(UpdateBuilder.answer("a", plan));
      plane.send(UpdateBuilder.answer("b", plan));
    }
  }

  private static List<Announcement> heads(ControlPlane plane) {
    List<Announcement> heads =
        new ArrayList<>(
            plane.output.drafts.stream().map(PendingAnnouncement::announcement).toList());
    Collections.reverse(heads);
    return heads;
  }
}
