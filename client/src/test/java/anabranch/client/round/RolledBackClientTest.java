// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.state.ClientState;
import anabranch.client.testkit.SteeredClient;
import anabranch.client.testkit.TestModel;
import anabranch.client.testkit.TestRound;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.TrainingSettings;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The client restarts before every round, so all that it knows comes from its directory. */
class RolledBackClientTest {

  private static final EncodingSettings LARGEST =
      EncodingSettings.dense("top-k")
          .with(new Sparsification(Sparsification.Index.SMALLEST, 0.01))
          .withErrorFeedback(true);

  @TempDir Path directory;

  @Test
  void residualIsDroppedOnceForEachRollback() throws Exception {
    assertThat(round(1, 0, 900, 800, 700)).isEqualTo(900);
    assertThat(round(2, 0)).isEqualTo(800);
    assertThat(round(3, 1, 3, 2, 1)).as("700 is dropped").isEqualTo(3);
    assertThat(round(4, 1)).isEqualTo(2);
    assertThat(round(5, 3)).as("1 is dropped").isZero();
  }

  /** Returns the one value that is sent. Its receipt is taken only after the next restart. */
  private double round(long round, long rollbacks, float... change) throws Exception {
    try (ClientState state = ClientState.open(directory, "demo", "ann")) {
      SteeredClient client = new SteeredClient(state, TestModel.TINY.manifest());
      if (state.pending().isPresent()) {
        client.receive(plan(round - 1, 0), Outcome.FOLDED);
      }
      Map<Integer, float[]> trained = Map.of(1, Arrays.copyOf(change, 90));
      return Arrays.stream(client.send(plan(round, rollbacks), trained).get(1)).sum();
    }
  }

  private static Plan plan(long round, long rollbacks) {
    TrainingSettings training = new TrainingSettings(1, 20, 0.1, 0, 0, Map.of());
    return TestRound.plan(
        round, List.of(1), PlanExtras.withRollbacks(training, rollbacks), LARGEST);
  }
}
