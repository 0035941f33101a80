// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.protection.PrivacyFloor;
import anabranch.client.protection.Protector;
import anabranch.client.state.ClientState;
import anabranch.client.testkit.SteeredTrainer;
import anabranch.client.testkit.TestModel;
import anabranch.client.testkit.TestRound;
import anabranch.client.topic.ModelSource;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientReceipt;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.ModelManifest;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class ClientRoundTest {

  private static final ModelSource ZEROS =
      new ModelSource() {
        @Override
        public ModelManifest manifest(Announcement announcement) {
          return TestModel.TINY.manifest();
        }

        @Override
        public Map<Integer, float[]> bringUpToDate(
            Announcement announcement, Collection<Integer> wanted) {
          return Map.of(1, new float[90]);
        }
      };

  /** On a slow line a round may end while its update is still being sent. */
  @Test
  void planWhoseReceiptComesWhileItIsAnsweredIsNotTrainedAgain() throws Exception {
    Plan plan = TestRound.plan(1, List.of(1), EncodingSettings.DENSE_F32);
    AtomicInteger trained = new AtomicInteger();
    AtomicInteger sent = new AtomicInteger();
    try (ClientState state = ClientState.inMemory("demo", "ann")) {
      ClientRound round =
          new ClientRound(
              "ann",
              state,
              ZEROS,
              SteeredTrainer.of(
                  1,
                  task -> {
                    trained.incrementAndGet();
                    return task.weights();
                  }),
              List.of(),
              0,
              new Protector(PrivacyFloor.NONE, null, null),
              parts -> {
                sent.incrementAndGet();
                return false;
              },
              ParticipantListener.NONE);
      round.take(TestRound.opening(plan, "model", 2, 0));
      round.advance();
      round.advance();
      assertThat(sent).hasValue(2);
      round.take(new ClientReceipt(plan.planId(), plan.round(), Outcome.EXPIRED));
      round.advance();

      assertThat(sent).hasValue(2);
      assertThat(trained).hasValue(1);
      assertThat(round.isWaiting()).isTrue();
    }
  }
}
