// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import anabranch.client.state.ClientState;
import anabranch.client.testkit.SteeredClient;
import anabranch.client.testkit.TestRound;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.codec.Sparsification.Index;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Each method on numbers that were computed by hand, with a client that dies after every update and
 * after every receipt.
 */
class ClientMethodTest {

  private static final TrainingSettings TWO_STEPS =
      new TrainingSettings(1, 20, 0.1, 0, 0, Map.of(), 2, false, null);

  private String method;
  private boolean asCustom;
  private EncodingSettings encoding = EncodingSettings.DENSE_F32;
  private long round;

  @TempDir Path folder;

  private final List<MortalClient> clients = new ArrayList<>();

  @AfterEach
  void close() {
    clients.forEach(MortalClient::close);
  }

  private static void assertSends(double[] sent, double... expected) {
    assertThat(sent).containsExactly(expected, within(1e-6));
  }

  @Test
  void laqSendsAnInnovationOnItsGridUnlessTheModelMovesMoreOrItsPatienceLasts() throws Exception {
    method = "laq(bits=3, laziness=100, patience=1)";
    float[][] gradient = {{0.7f, -0.35f, 0.1f}};
    MortalClient ann = client("ann", matrixOf(3), task -> moved(task, gradient[0]));

    assertSends(ann.answer(plan(0), Outcome.FOLDED), 0.7, -0.3, 0.1);
    gradient[0] = floats(0.6f, -0.29f, 0.12f);
    ann.publish(0.07f, 0, 0);
    assertSends(ann.answer(plan(1), Outcome.FOLDED), 0, 0, 0);
    assertSends(ann.answer(plan(2), Outcome.EXPIRED), -0.1, 0.1 / 7, 0.1 / 7);
    assertSends(ann.answerWithoutReceipt(plan(2)), -0.1, 0.1 / 7, 0.1 / 7);
    assertThat(ann.answer(plan(3), Outcome.FOLDED)[0]).as("all anew").isCloseTo(0.6, within(1e-6));
  }

  @Test
  void customRunsTheMethodThatItsExtraNames() throws Exception {
    asCustom = true;
    method = "laq (bits = 3, laziness=100, patience=1)";
    MortalClient ann = client("ann", matrixOf(3), task -> moved(task, floats(0.7f, -0.35f, 0.1f)));

    assertSends(ann.answer(plan(0), Outcome.FOLDED), 0.7, -0.3, 0.1);
  }

  @Test
  void parameterNamesMayHaveDigits() {
    assertThat(
            MethodTerms.of(TWO_STEPS.withExtra(MethodTerms.KEY, "own(beta1=0.5, top-k=2)"))
                .parameters())
        .isEqualTo(Map.of("beta1", 0.5, "top-k", 2.0));
  }

  @Test
  void gridShrinksAndWhatLayOutsideFollowsOnAWiderOne() throws Exception {
    method = "magnusson(bits=3, rate=0.5)";
    float[][] gradient = {{1, 0.3f, -0.3f}};
    MortalClient ann = client("ann", matrixOf(3), task -> moved(task, gradient[0]));
    double[] had = ann.answer(plan(0), Outcome.FOLDED);
    gradient[0] = floats((float) had[0] + 0.3f, (float) had[1] - 0.95f, (float) had[2] + 1.7f);

    assertSends(ann.answer(plan(1), Outcome.FOLDED), 0.375, -0.875, 0.875);
    assertSends(ann.answer(plan(2), Outcome.FOLDED), -0.25, -0.25, 0.75);
  }

  @Test
  void prunedWeightsAreNeitherTrainedNorSentAndStayPrunedWhenAReceiptIsLost() throws Exception {
    method = "lotteryfl(keep=0.7, prune=0.3, accuracy=0.5)";
    encoding = encoding.with(Reference.WEIGHTS).with(new Sparsification(Index.BITMAP, 1));
    MortalClient ann =
        client("ann", matrixOf(10), task -> moved(task, task.subspace().mask(0).orElseThrow()));
    ann.answer(plan(0), Outcome.FOLDED);

    ann.publish(0.5f, -0.1f, 0.3f, -0.7f, 0.2f, -0.05f, 0.9f, 0, -0.6f, 0.4f);
    assertSends(ann.answer(plan(0), Outcome.FOLDED), 1, 0, 1, 1, 1, 0, 1, 0, 1, 1);
    ann.publish(1, 9, 1, 1, 1, 9, 1, 9, 1, 1);
    ann.answerWithoutReceipt(plan(0));
    assertSends(ann.answer(plan(0), Outcome.FOLDED), 2, 0, 2, 2, 2, 0, 2, 0, 2, 2);
  }

  /** With ρ = 1 a correction is W − Z + U. */
  @Test
  void admmDrawsTheSmallestWeightsToZeroByWhatItHasGathered() throws Exception {
    method = "admm(keep=0.5, penalty=1, rounds=99)";
    MortalClient ann =
        client("ann", matrixOf(4), task -> moved(task, task.gradientCorrections().get(0)));

    ann.publish(1, 0.5f, 0, 1);
    assertSends(ann.answer(plan(0), Outcome.FOLDED), 0, 1, 0, 0);
    ann.publish(0.5f, -0.1f, 0.3f, -0.7f);
    assertSends(ann.answer(plan(0), Outcome.FOLDED), 0, -0.1 + 0.4, 0.3 + 0.3, 0);
  }

  /** Two steps of 0.1 with the gradients (1, 0) and (0, 3), computed by hand. */
  @Test
  void trackedGradientsMakeClientsWithOtherDataWalkTogether() throws Exception {
    method = "fedcomgate(rate=1)";
    MortalClient ann = client("ann", matrixOf(2), task -> descend(task, 1, 0));
    MortalClient bob = client("bob", matrixOf(2), task -> descend(task, 0, 3));

    assertSends(ann.answer(plan(0), Outcome.FOLDED), -0.2, 0);
    assertSends(bob.answer(plan(0), Outcome.FOLDED), 0, -0.6);
    for (int step = 1; step <= 2; step++) {
      for (MortalClient each : List.of(ann, bob)) {
        each.publish(-0.1f * step, -0.3f * step);
        assertSends(each.answer(plan(step), Outcome.FOLDED), -0.1, -0.3);
      }
    }
    assertSends(ann.answer(plan(0), Outcome.FOLDED), -0.2, 0);
  }

  private static Map<Integer, float[]> descend(TrainingTask task, float... gradient) {
    float[] correction = task.gradientCorrections().get(0);
    return moved(
        task, -0.2f * (gradient[0] + correction[0]), -0.2f * (gradient[1] + correction[1]));
  }

  private static Map<Integer, float[]> moved(TrainingTask task, float... by) {
    float[] weights = task.weights().get(0).clone();
    task.parameters(0).forEach(i -> weights[i] += by[i]);
    return Map.of(0, weights);
  }

  @Test
  void signumSendsItsMomentum() throws Exception {
    method = "sign-sgd(momentum=0.75)";
    MortalClient ann = client("ann", matrixOf(2), task -> moved(task, 16, -16));

    assertSends(ann.answer(plan(0), Outcome.FOLDED), 4, -4);
    assertSends(ann.answer(plan(0), Outcome.FOLDED), 7, -7);
  }

  /** Every round trains half of the way to (8, 4, 0, 0). */
  @Test
  void personalModelIsMergedWithTheCommonOneAndErrorFeedbackSendsTheRestOfItsChanges()
      throws Exception {
    method = "personal-top-k(own=0.5)";
    encoding = encoding.with(new Sparsification(Index.BITMAP, 0.25)).withErrorFeedback(true);
    MortalClient ann =
        client(
            "ann",
            matrixOf(4),
            task ->
                Map.of(
                    0,
                    floats(
                        (8 + task.weights().get(0)[0]) / 2,
                        (4 + task.weights().get(0)[1]) / 2,
                        0,
                        0)));

    assertSends(ann.answer(plan(0), Outcome.FOLDED), 4, 0, 0, 0);
    ann.publish(8, -2, 0, 0);
    assertSends(ann.answer(plan(0), Outcome.FOLDED), 0, 2 + 2, 0, 0);
  }

  private MortalClient client(
      String name, ModelManifest manifest, Function<TrainingTask, Map<Integer, float[]>> training) {
    MortalClient client =
        new MortalClient(folder.resolve(name), manifest, ClientMethods.ALL, training);
    clients.add(client);
    return client;
  }

  /** Is another process whenever something is to be done. */
  private static final class MortalClient implements AutoCloseable {

    private final Path directory;
    private final ModelManifest manifest;
    private final List<ClientMethod> methods;
    private final Function<TrainingTask, Map<Integer, float[]>> training;
    private Map<Integer, float[]> published = Map.of();
    private ClientState state;

    MortalClient(
        Path directory,
        ModelManifest manifest,
        List<ClientMethod> methods,
        Function<TrainingTask, Map<Integer, float[]>> training) {
      this.directory = directory;
      this.manifest = manifest;
      this.methods = methods;
      this.training = training;
    }

    void publish(float... weights) {
      published = Map.of(0, weights.clone());
    }

    double[] answer(Plan plan, Outcome outcome) throws Exception {
      double[] sent = answerWithoutReceipt(plan);
      restarted().receive(plan, outcome);
      return sent;
    }

    double[] answerWithoutReceipt(Plan plan) throws Exception {
      return restarted().answer(plan).get(0);
    }

    private SteeredClient restarted() {
      close();
      state = ClientState.open(directory, "demo", "ann");
      SteeredClient client = new SteeredClient(state, manifest, methods, training);
      client.publish(published);
      return client;
    }

    @Override
    public void close() {
      if (state != null) {
        state.close();
      }
    }
  }

  private static ModelManifest matrixOf(int size) {
    return Segmenter.manifest(
        "custom",
        Map.of(),
        4,
        List.of(
            new BlockShape(
                "block", List.of(new TensorShape("w", List.of(1, size), Role.PARAMETER)))));
  }

  private Plan plan(int step) {
    return TestRound.plan(
        ++round,
        List.of(0),
        TWO_STEPS.withExtra(
            Map.of(
                MethodTerms.KEY,
                asCustom ? "custom" : method,
                "method",
                asCustom ? method : "",
                MethodTerms.STEP,
                "" + step)),
        encoding);
  }

  private static float[] floats(float... values) {
    return values;
  }
}
