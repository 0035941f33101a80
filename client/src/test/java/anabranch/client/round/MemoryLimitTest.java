// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.testkit.ScriptedFederation;
import anabranch.client.testkit.SentRecords;
import anabranch.client.testkit.TestModel;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.message.Assignment;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Stage;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

/** A client that has declared its memory, and plans that take more or less. */
class MemoryLimitTest {

  private static final long MIB = 1 << 20;

  private static final Stage FIRST = TestModel.STAGED.manifest().stages().get(0);
  private static final Stage LAST = TestModel.STAGED.manifest().stages().get(1);

  /** Its first stage takes 2 MiB, the last 1 MiB. */
  private static final class Trainer implements LocalTrainer {

    @Override
    public long samples() {
      return 40;
    }

    @Override
    public TrainingResult train(TrainingTask task) {
      Map<Integer, float[]> blocks = new HashMap<>(task.weights());
      blocks.keySet().retainAll(task.trainBlocks());
      return new TrainingResult(blocks, 40, Map.of());
    }

    @Override
    public OptionalLong expectedMemory(ModelManifest manifest, Plan plan) {
      return OptionalLong.of(
          plan.assignment().trainBlocks().equals(FIRST.trainBlocks()) ? 2 * MIB : MIB);
    }
  }

  @Test
  void planThatSaysThatItTakesMoreIsSatOutAndTheNextIsTrained() throws Exception {
    try (ScriptedFederation federation = federation("memory-of-plan");
        SentRecords sent = new SentRecords(federation);
        Participant participant = participant(federation, Long.MAX_VALUE - 1, sent)) {
      participant.start();
      sent.awaitCheckIn();
      federation.announce(stage(federation, 1, LAST, Long.MAX_VALUE), null);
      String event = sent.awaitEventThat(e -> e.startsWith("sat out 1"));
      federation.announce(stage(federation, 2, LAST, 1_000), null);

      assertThat(event).contains("stage 1 needs", "it waits for the next plan");
      assertThat(sent.awaitUpdate().round()).isEqualTo(2);
    }
  }

  @Test
  void stageThatWouldTakeMoreIsSatOutWhateverThePlanSays() throws Exception {
    try (ScriptedFederation federation = federation("memory-of-trainer")) {
      try (SentRecords sent = new SentRecords(federation);
          Participant participant = participant(federation, 3 * MIB / 2, sent)) {
        participant.start();
        sent.awaitCheckIn();
        federation.announce(stage(federation, 1, FIRST, 0), null);
        String event = sent.awaitEventThat(e -> e.startsWith("sat out 1"));
        federation.announce(stage(federation, 2, LAST, 0), null);

        assertThat(event).contains("would need 2.0 MiB");
        assertThat(sent.awaitUpdate().round()).isEqualTo(2);
      }
    }
  }

  @Test
  void clientThatDeclaresNothingTrainsWhatItIsGiven() throws Exception {
    try (ScriptedFederation federation = federation("memory-not-said");
        SentRecords sent = new SentRecords(federation);
        Participant participant = participant(federation, 0, sent)) {
      participant.start();
      sent.awaitCheckIn();
      federation.announce(stage(federation, 1, LAST, Long.MAX_VALUE), null);

      assertThat(sent.awaitUpdate().round()).isEqualTo(1);
    }
  }

  private static Plan stage(ScriptedFederation federation, long round, Stage stage, long memory) {
    Plan plan = federation.plan(round, List.of("ann"), stage.trainBlocks());
    return new Plan(
        plan.planId(),
        plan.previousPlanId(),
        round,
        plan.cohort(),
        new Assignment(stage.trainBlocks(), stage.holdBlocks(), 1, 0, 0, memory),
        plan.seed(),
        plan.durationMillis(),
        plan.training(),
        plan.encoding(),
        plan.grids(),
        plan.maxSamples());
  }

  private static ScriptedFederation federation(String name) {
    return new ScriptedFederation(name, TestModel.STAGED);
  }

  private static Participant participant(
      ScriptedFederation federation, long memory, SentRecords sent) {
    return new Participant(
        ParticipantSettings.of(federation.topics, federation.connection, "ann").withMemory(memory),
        new Trainer(),
        sent);
  }
}
