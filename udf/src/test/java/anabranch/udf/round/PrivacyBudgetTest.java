// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static anabranch.udf.round.ReleasedCoordinatorStateTest.WITHOUT_BUFFERS;
import static anabranch.udf.round.ReleasedCoordinatorStateTest.released;
import static anabranch.udf.testkit.PolicyBuilder.policy;
import static anabranch.udf.testkit.UpdateBuilder.answer;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.privacy.PrivacyLoss;
import anabranch.udf.message.Order;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.privacy.PrivacyPolicy;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.lifecycle.Phase;
import anabranch.udf.round.trigger.FedBuff;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import java.io.IOException;
import java.lang.reflect.RecordComponent;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Runs with a privacy budget. The clients behave like those of release 42278f1d: they charge what
 * they send, and stay silent once their own budget is used up.
 */
class PrivacyBudgetTest {
  private static final List<String> CLIENTS = List.of("a", "b", "c");

  enum Failure {
    MISSING,
    LATE,
    REJECTED,
    ABANDONED
  }

  private final Map<String, Integer> sent = new HashMap<>();
  private ControlPlane plane;
  private long offset = 1000;

  static Stream<Arguments> failures() {
    return Stream.of(Noise.By.values())
        .flatMap(by -> Stream.of(Failure.values()).map(failure -> Arguments.of(by, failure)));
  }

  @ParameterizedTest
  @MethodSource("failures")
  void runFinishesWithoutFurtherFailuresAfterAFailedRound(Noise.By by, Failure failure) {
    start(budget(policy().cohort(3), by, 8));
    Plan plan = plane.plan();
    send("a", plan);
    send("b", plan);
    switch (failure) {
      case MISSING -> plane.passDeadline();
      case LATE -> {
        plane.passDeadline();
        send("c", plan);
      }
      case REJECTED -> {
        sent.put("c", 1);
        plane.receive(answer("c", plan).weights(true).header(offset++));
        plane.passDeadline();
      }
      case ABANDONED -> {
        plane = plane.twin(withSettings(plane.coordinator().policy()));
        plane.coordinator().resumeAfterRestore(plane.now());
      }
    }

    runToTheEnd();

    assertThat(plane.reports().stream().skip(1))
        .isNotEmpty()
        .allMatch(report -> report.outcome() == RoundOutcome.COMPLETED);
    assertThat(hasBudget("a", plan)).as("the budget is used in full").isFalse();
    assertThat(plane.lastReport().epsilon())
        .isBetween(spentBy("a", plan, 0).epsilon(1e-5) - 1e-9, 8.0);
  }

  @ParameterizedTest
  @EnumSource(Noise.By.class)
  void asynchronousRunFinishes(Noise.By by) {
    start(budget(policy().cohort(3).quorum(2).trigger(new FedBuff(2, 10)), by, 8));

    runToTheEnd();

    assertThat(plane.lastReport().epsilon()).isBetween(7.0, 8.0);
  }

  @Test
  void runThatAnEarlierReleaseUnderchargedFinishes() throws IOException {
    plane =
        ReleasedCoordinatorStateTest.open(
            "budget-after-failed-round", budget(policy().cohort(3), Noise.By.JOB, 8));
    plane.coordinator().resumeAfterRestore(plane.now());
    sent.putAll(Map.of("a", 11, "b", 11, "c", 10));

    runToTheEnd();

    assertThat(plane.announcement().modelVersion()).isEqualTo(10);
  }

  @Test
  void runFinishesWhenTheClientsHaveSpentMoreThanTheJobKnows() {
    start(budget(policy().cohort(3), Noise.By.JOB, 8));
    sent.put("a", 7);

    runToTheEnd();

    assertThat(plane.announcement().modelVersion()).isEqualTo(4);
  }

  @Test
  void outageOfAllSitesDoesNotUseUpTheBudget() {
    start(budget(policy().cohort(3), Noise.By.JOB, 8));
    for (int i = 0; i < 50; i++) {
      plane.passDeadline();
    }
    assertThat(state().rounds.phase()).isEqualTo(Phase.PAUSED);

    CLIENTS.forEach(plane::checkIn);
    runToTheEnd();

    // The budget has room for 11 rounds, and the federation pauses after 3 failures.
    assertThat(plane.announcement().modelVersion()).isEqualTo(8);
  }

  @Test
  void clientThatCanNeverAffordARoundDoesNotKeepTheRunFromFinishing() {
    plane =
        ControlPlane.loaded(
            WITHOUT_BUFFERS, budget(policy().cohort(2).minAvailable(3), Noise.By.TRAINING, 1));
    plane.checkIn("small", 8);
    plane.checkIn("a", 80);
    plane.checkIn("b", 80);

    for (int round = 0; round < 100 && state().rounds.open() != null; round++) {
      assertThat(plane.plan().cohort()).containsExactly("a", "b");
      plane.answer("a");
      plane.answer("b");
    }

    assertThat(state().modelVersion()).isPositive();
    assertThat(state().rounds.phase()).isEqualTo(Phase.FINISHED);
  }

  @Test
  void reportNamesTheBudgetWhenNoClientCanAffordARound() {
    start(budget(policy().cohort(3), Noise.By.TRAINING, 0.1));

    plane.pass(PolicyBuilder.DEADLINE);

    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.NO_ELIGIBLE_CLIENTS);
    assertThat(plane.lastReport().note())
        .contains("0 of 3 clients have privacy budget", "noise.epsilon")
        .doesNotContain("memory");
  }

  private static FederationPolicy budget(PolicyBuilder builder, Noise.By by, double epsilon) {
    return released(builder, PrivacyPolicy.NONE, new Noise(by, 2, 1, 1, epsilon, 1e-5));
  }

  /** The same policy under another settings text, which makes a restore abandon the open round. */
  private static FederationPolicy withSettings(FederationPolicy p) {
    return new FederationPolicy(
        "changed",
        p.federation(),
        p.seed(),
        p.cohort(),
        p.round(),
        p.schedule(),
        p.curriculum(),
        p.aggregation(),
        p.training(),
        p.encoding(),
        p.bounds(),
        p.similarity(),
        p.signed(),
        p.downlink(),
        p.memory(),
        p.average(),
        p.privacy());
  }

  @Test
  void otherUpdatesAtTheSameOffsetsGetOtherNoise() throws ReflectiveOperationException {
    start(budget(policy().cohort(3), Noise.By.JOB, 8));

    assertThat(noiseAfterRestore(7))
        .isEqualTo(noiseAfterRestore(7))
        .isNotEqualTo(noiseAfterRestore(8));
  }

  /** Completes the open round in a restored job, with records that have this checksum. */
  private Bytes noiseAfterRestore(int checksum) throws ReflectiveOperationException {
    ControlPlane restored = plane.twin();
    RecordComponent[] components = RecordHeader.Update.class.getRecordComponents();
    Class<?>[] types = Stream.of(components).map(RecordComponent::getType).toArray(Class[]::new);
    for (String client : CLIENTS) {
      RecordHeader.Update update = answer(client, plane.plan()).header(CLIENTS.indexOf(client));
      Object[] values = new Object[components.length];
      for (int i = 1; i < values.length; i++) {
        values[i] = components[i].getAccessor().invoke(update);
      }
      values[0] = new RecordId(Topic.UPDATES, 0, update.id().offset(), checksum);
      restored.receive(RecordHeader.Update.class.getConstructor(types).newInstance(values));
    }
    return restored.output.orders(Order.Step.class).get(0).noise().key();
  }

  private void start(FederationPolicy policy) {
    plane = ControlPlane.loaded(WITHOUT_BUFFERS, policy);
    CLIENTS.forEach(plane::checkIn);
  }

  private CoordinatorState state() {
    return plane.coordinator().state();
  }

  private void runToTheEnd() {
    for (int step = 0; step < 200 && state().rounds.phase() != Phase.FINISHED; step++) {
      OpenRound round = state().rounds.open();
      if (round == null) {
        CLIENTS.forEach(plane::checkIn);
        plane.pass(Duration.ofSeconds(10));
        continue;
      }
      plane.visible();
      round.cohort().stream()
          .filter(client -> hasBudget(client, round.plan()))
          .forEach(client -> send(client, round.plan()));
      if (state().rounds.open() == round) {
        plane.passDeadline();
      }
    }
    assertThat(state().rounds.phase()).isEqualTo(Phase.FINISHED);
    assertThat(plane.announcement().stateReason()).contains("noise.epsilon");
  }

  private void send(String client, Plan plan) {
    sent.merge(client, 1, Integer::sum);
    plane.receive(answer(client, plan).header(offset++));
  }

  private boolean hasBudget(String client, Plan plan) {
    return spentBy(client, plan, 1).isWithin(plan.training().noise().epsilon(), 1e-5);
  }

  private PrivacyLoss spentBy(String client, Plan plan, int moreRounds) {
    return PrivacyLoss.ofRound(plan.training(), ControlPlane.SAMPLES)
        .times(sent.getOrDefault(client, 0) + moreRounds);
  }
}
