// SPDX-License-Identifier: Apache-2.0
package anabranch.client.state;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.state.KeptVector.WhenLost;
import anabranch.client.testkit.TestModel;
import anabranch.client.testkit.TestRound;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.RunStart;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.Digest;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RestoredServerTest {
  private static final RunStart START = new RunStart(1000, false);
  private static final Digest DIGEST = Digest.of(new byte[Digest.LENGTH]);
  private static final List<KeptVector> KEPT =
      List.of(
          new KeptVector("personal", WhenLost.KEEP_PREVIOUS),
          new KeptVector("residual", WhenLost.FORGET),
          new KeptVector("own-variate", WhenLost.KEEP_PREVIOUS, true),
          new KeptVector("variate-of-a-plug-in", WhenLost.KEEP_PREVIOUS, true));

  @TempDir Path directory;

  /** The server is behind the client, or it was marked as restored and has passed it since. */
  @ParameterizedTest
  @CsvSource({"3, 2, 0", "30198988800000005, 50, 1"})
  void onlyThePersonalModelSurvives(long sequence, long version, long rollbacks) {
    Announcement lost = announcement(10, 9, 0);
    try (ClientState state = ClientState.open(directory, "f", "anna")) {
      state.enterRun(START, lost);
      answer(state, lost);
      state.folded();
      answer(state, lost);
    }
    Announcement restored = announcement(sequence, version, rollbacks);
    try (ClientState state = ClientState.open(directory, "f", "anna")) {
      assertThat(state.belongsTo(new RunStart(2000, false), restored)).isFalse();
      assertThat(state.belongsTo(START, restored)).isTrue();
      assertThat(state.followRestore(restored)).isTrue();
      state.enterRun(START, restored);
      assertThat(state.followRestore(restored)).isFalse();
      assertThat(state.pending()).isEmpty();
      assertThat(state.hasAnswered(restored.plan().planId())).isFalse();
      state.followRollbacks(restored);
      MethodState methods = state.methodState(restored, TestModel.TINY.manifest());
      assertThat(KEPT.stream().map(kept -> methods.vector(kept, 0, float[]::new)[0]))
          .containsExactly(7f, 0f, 0f, 0f);

      answer(state, restored);
      state.folded();
      MethodState later = state.methodState(restored, TestModel.TINY.manifest());
      assertThat(KEPT.stream().map(kept -> later.vector(kept, 0, float[]::new)[0]))
          .containsOnly(7f);
    }
  }

  private static void answer(ClientState state, Announcement open) {
    MethodState methods = state.methodState(open, TestModel.TINY.manifest());
    KEPT.forEach(kept -> methods.vector(kept, 0, float[]::new)[0] = 7);
    state.prepare(open, 1, Map.of(), List.of(new byte[1]).iterator(), methods);
  }

  private static Announcement announcement(long sequence, long version, long rollbacks) {
    TrainingSettings training =
        PlanExtras.withRollbacks(new TrainingSettings(1, 20, 0.1, 0, 0, Map.of()), rollbacks);
    Plan plan = TestRound.plan(5, List.of(0), training, EncodingSettings.DENSE_F32);
    List<BlockVersion> blocks = List.of(new BlockVersion(0, version, version, DIGEST, 1000));
    return new Announcement(
        "f", 1, sequence, version, DIGEST, blocks, Announcement.State.RUNNING, "", plan, null);
  }
}
