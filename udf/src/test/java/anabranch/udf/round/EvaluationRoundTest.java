// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Topic;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Contribution;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RejectedRecord;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.RunCommand;
import anabranch.udf.message.Order;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.round.trigger.SemiSynchronous;
import anabranch.udf.stage.StageSchedule;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

/** Rounds in which clients measure the model. */
class EvaluationRoundTest {
  private static final AtomicLong OFFSETS = new AtomicLong();

  private static final String LOSS = "heldOutLoss";

  private static void train(ControlPlane plane) {
    assertThat(plane.plan().evaluates()).isFalse();
    plane.plan().cohort().forEach(client -> measure(plane, client, 10, 0));
  }

  private static void measure(ControlPlane plane, String client, long samples, double loss) {
    plane.send(
        UpdateBuilder.answer(client, plane.plan()).samples(samples).metrics(Map.of(LOSS, loss)));
  }

  private static void command(ControlPlane plane, RunCommand.Action action) {
    plane.receive(
        new RecordHeader.Commanded(
            new RecordId(Topic.CONTROL, 0, OFFSETS.getAndIncrement(), 0),
            new RunCommand(0, action, 0, List.of())));
  }

  private static ControlPlane waitingForOneOfTwo(int mostStaleness) {
    PolicyBuilder policy = PolicyBuilder.policy().quorum(1).minAvailable(2).evaluation(1, 100);
    return ControlPlane.running(
        policy.trigger(new SemiSynchronous(mostStaleness)).build(), "a", "b");
  }

  private static ControlPlane evaluating(PolicyBuilder policy, String... clients) {
    ControlPlane plane = ControlPlane.running(policy.evaluation(1, 100).build(), clients);
    train(plane);
    return plane;
  }

  @Test
  void evaluatorTakesNoTrainingSlotAndCountsInNoQuorumThroughARestart() {
    ControlPlane plane =
        ControlPlane.running(
            PolicyBuilder.policy().minAvailable(2).evaluation(1, 100).build(), "a");
    plane.receive(
        new RecordHeader.CheckIn(
            new RecordId(Topic.CLIENTS, 0, 99, 0),
            new ClientCheckIn(
                "judge", 1, ClientCheckIn.Status.READY, 10, 0, "any features=evaluator")));
    plane.restart(Duration.ofMinutes(1));
    assertThat(plane.coordinator().state().rounds.number()).isZero();
    assertThat(plane.coordinator().state().registry.trainers()).isOne();

    plane.checkIn("b");
    assertThat(plane.plan().cohort()).containsExactly("a", "b");
    train(plane);
    assertThat(plane.plan().evaluates()).isTrue();
    assertThat(plane.plan().cohort()).containsExactly("a", "b", "judge");
  }

  @Test
  void allClientsMeasureAndCountByTheSamplesThatTheyHoldOutThroughARestart() {
    ControlPlane plane = evaluating(PolicyBuilder.policy(), "a", "b", "c");
    int orders = plane.output.orders(Order.class).size();
    measure(plane, "a", 100, 1);
    plane.restart(Duration.ofHours(1));
    measure(plane, "a", 100, 7);
    measure(plane, "b", 300, 2);
    assertThat(plane.output.orders(Order.class)).hasSize(orders);
    plane.answer("c");

    RoundReport report = plane.lastReport();
    assertThat(report.outcome()).isEqualTo(RoundOutcome.EVALUATED);
    assertThat(report.modelVersion()).isEqualTo(1);
    assertThat(report.metrics()).containsEntry(LOSS, 1.75);
    assertThat(
            List.of(report.ledger().folded(), report.ledger().duplicate(), report.total().open()))
        .containsExactly(3L, 1L, 0L);
    assertThat(plane.gauges().get(LOSS).get()).isEqualTo(1.75);
    assertThat(plane.plan().evaluates()).isFalse();
  }

  @Test
  void lastVersionIsMeasuredBeforeClientsAreToldOfTheEndAndMayBeTheBest() {
    ControlPlane plane =
        ControlPlane.running(
            PolicyBuilder.policy()
                .limit(3)
                .evaluation(2, 1)
                .stop(new StopPolicy(null, LOSS, null, 0))
                .build(),
            "a",
            "b");
    train(plane);
    train(plane);
    String asked = plane.plan().cohort().get(0);
    measure(plane, asked, 1, 5);
    train(plane);
    assertThat(plane.announcement().state()).isEqualTo(Announcement.State.RUNNING);
    measure(plane, asked, 1, 4);
    plane.restart(Duration.ZERO);
    plane.checkIn("c");

    assertThat(plane.announcement().state()).isEqualTo(Announcement.State.FINISHED);
    assertThat(
            plane.output.orders(Order.PublishBest.class).stream()
                .map(Order.PublishBest::modelVersion)
                .distinct())
        .containsExactly(2L, 3L);
  }

  @Test
  void pausedRunIsEvaluatedAndStaysPaused() {
    ControlPlane plane = ControlPlane.running(PolicyBuilder.policy().build(), "a", "b");
    command(plane, RunCommand.Action.PAUSE);
    train(plane);
    command(plane, RunCommand.Action.EVALUATE);
    measure(plane, "a", 1, 1);
    measure(plane, "b", 1, 1);
    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.EVALUATED);
    assertThat(plane.announcement().state()).isEqualTo(Announcement.State.PAUSED);

    plane.leave("a");
    plane.leave("b");
    command(plane, RunCommand.Action.EVALUATE);
    assertThat(plane.announcement().stateReason()).contains("refused, no client");
  }

  @Test
  void evaluationThatNobodyAnswersDelaysTrainingByItsDeadlineAlone() {
    ControlPlane plane = evaluating(PolicyBuilder.policy(), "a", "b");
    plane.visible();
    plane.pass(PolicyBuilder.DEADLINE.dividedBy(2));
    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.QUORUM_MISSED);
    assertThat(plane.plan().evaluates()).isFalse();
  }

  @Test
  void enemyGetsNoValuesIntoAnEvaluationNoEmptyUpdateIntoAVersionAndNoWeightAtWill() {
    ControlPlane plane = evaluating(PolicyBuilder.policy().maxWeightRatio(2), "a", "b");
    plane.send(UpdateBuilder.answer("a", plane.plan()).part(0, 1, 0));
    measure(plane, "a", Long.MAX_VALUE, 0);
    measure(plane, "b", 5, 3);
    assertThat(plane.lastReport().metrics()).containsEntry(LOSS, 1.0);

    plane.send(UpdateBuilder.answer("a", plane.plan()).part(0, 1));
    assertThat(plane.output.rejected)
        .extracting(RejectedRecord::reason)
        .containsExactly("SEGMENT_NOT_IN_PLAN", "SEGMENTS_MISSING");
  }

  @Test
  void whoStillTrainsIsNotAskedAndCountsInTheNextVersion() {
    ControlPlane plane = waitingForOneOfTwo(1);
    Plan first = plane.plan();
    plane.answer("a");
    assertThat(plane.plan().cohort()).containsExactly("a");
    plane.send(UpdateBuilder.answer("b", first));
    measure(plane, "a", 1, 1);
    plane.visible();
    assertThat(plane.lastReport().contributions())
        .extracting(Contribution::planId)
        .containsExactly(first.planId());
  }

  @Test
  void evaluationsMakeNoAnswerOlder() {
    ControlPlane plane = waitingForOneOfTwo(2);
    Plan first = plane.plan();
    for (int round = 0; round < 4; round++) {
      plane.answer("a");
    }
    plane.visible();
    plane.send(UpdateBuilder.answer("b", first));
    assertThat(plane.lastReport().contributions())
        .extracting(Contribution::staleness)
        .containsExactly(2L);
  }

  @Test
  void clientThatLeavesDoesNotTakeTheResultsOfTheOthersAlong() {
    ControlPlane plane = evaluating(PolicyBuilder.policy().cohort(3), "a", "b", "c");
    measure(plane, "a", 1, 1);
    measure(plane, "b", 1, 3);
    plane.leave("c");
    assertThat(plane.lastReport().metrics()).containsEntry(LOSS, 2.0);
  }

  @Test
  void patienceDoesNotRunOutBeforeTheLastStageIsTrained() {
    ControlPlane plane =
        evaluating(
            PolicyBuilder.policy()
                .schedule(StageSchedule.Order.SEQUENTIAL, 5)
                .stop(new StopPolicy(null, LOSS, null, 1)),
            "a",
            "b");
    for (int version = 1; version < 5; version++) {
      measure(plane, "a", 1, 1);
      measure(plane, "b", 1, 1);
      train(plane);
    }
    assertThat(plane.announcement().state()).isEqualTo(Announcement.State.RUNNING);
  }

  @Test
  void operatorWhoAsksTooEarlyDoesNotTurnWaitingIntoFailure() {
    ControlPlane plane = ControlPlane.running(PolicyBuilder.policy().build(), "a");
    command(plane, RunCommand.Action.EVALUATE);
    assertThat(plane.announcement().stateReason())
        .contains("refused, still waiting for the first clients");
    plane.pass(Duration.ofHours(1));
    assertThat(plane.reports()).isEmpty();
  }
}
