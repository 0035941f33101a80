// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.client.state.ClientState;
import anabranch.client.state.KeptVector;
import anabranch.client.state.MethodState;
import anabranch.client.testkit.SteeredClient;
import anabranch.client.testkit.TestModel;
import anabranch.client.testkit.TestRound;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.Segment;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ClientMethodsTest {

  private static final KeptVector TOTAL = new KeptVector("total", KeptVector.WhenLost.FORGET);

  /** Sends the sum of its parameter over all its rounds, and fails while encoding round 2. */
  private record Counting(String name) implements ClientMethod {

    @Override
    public Set<String> names() {
      return Set.of(name);
    }

    @Override
    public TrainingResult train(TrainingTask task, LocalTrainer trainer, MethodState state)
        throws InterruptedException {
      state.vector(TOTAL, 1, float[]::new)[0] +=
          (float) MethodTerms.of(task.settings()).get("beta1");
      state.vector(TOTAL, 1, float[]::new)[1] = task.round();
      return trainer.train(task);
    }

    @Override
    public void beforeEncoding(Segment segment, float[] values, MethodState state) {
      float[] total = state.vector(TOTAL, 1, float[]::new);
      if (total[1] == 2) {
        throw new NoClassDefFoundError("some/Library");
      }
      Arrays.fill(values, total[0]);
    }
  }

  private static Plan plan(long round) {
    return TestRound.plan(
        round,
        List.of(1),
        new TrainingSettings(1, 20, 0.1, 0, 0, Map.of(MethodTerms.KEY, "counting(beta1=0.5)")),
        EncodingSettings.DENSE_F32);
  }

  private static SteeredClient client(
      ClientState state, Function<TrainingTask, Map<Integer, float[]>> training) {
    return new SteeredClient(
        state,
        TestModel.TINY.manifest(),
        ClientMethods.available(List.of(new Counting("counting"))),
        training);
  }

  @Test
  void methodThatThrowsSkipsTheRoundAndKeepsItsState(@TempDir Path folder) throws Exception {
    try (ClientState state = ClientState.open(folder, "demo", "ann")) {
      SteeredClient client = client(state, TrainingTask::weights);
      assertThat(client.answer(plan(1)).get(1)[0]).isEqualTo(0.5);
      client.receive(plan(1), Outcome.FOLDED);

      // SteeredClient reports a skipped round as an AssertionError.
      assertThatThrownBy(() -> client.answer(plan(2)))
          .cause()
          .isInstanceOf(ClientMethodException.class)
          .hasMessage(
              "client method %s failed in beforeEncoding with NoClassDefFoundError: some/Library",
              Counting.class.getName());

      assertThat(client.answer(plan(3)).get(1)[0]).isEqualTo(1.0);
    }
  }

  @Test
  void failureOfTheTrainerIsNotAttributedToTheMethod() {
    RuntimeException failure = new IllegalArgumentException("no data");
    try (ClientState state = ClientState.inMemory("demo", "ann")) {
      SteeredClient client =
          client(
              state,
              task -> {
                throw failure;
              });

      assertThatThrownBy(() -> client.answer(plan(1))).cause().isSameAs(failure);
    }
  }

  @Test
  void errorFeedbackStaysLast() {
    List<ClientMethod> methods = ClientMethods.available(List.of(new Counting("counting")));

    assertThat(methods)
        .hasSize(ClientMethods.ALL.size() + 1)
        .last()
        .isInstanceOf(ErrorFeedback.class);
  }

  @Test
  void duplicateNameIsRejected() {
    assertThatThrownBy(() -> ClientMethods.available(List.of(new Counting("scaffold"))))
        .hasMessageContainingAll("named 'scaffold'", "ControlVariates", "Counting");
  }
}
