// SPDX-License-Identifier: Apache-2.0
package anabranch.testbed.federation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.job.config.FederationConfigLoader;
import anabranch.training.fleet.FleetClient;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Methods with memory, by the code of clients and job, on quadratic losses whose common minimum is
 * known.
 */
@Tag("slow")
class MethodFederationTest {

  private static final ModelDefinition MODEL =
      Architecture.MLP.define(Map.of("inputs", "5", "hidden", "2", "classes", "2"));

  private List<Bowl> bowls =
      List.of(new Bowl(1, 9), new Bowl(2, 3), new Bowl(3, -2), new Bowl(4, -1.5));

  /** Σ steepness·bottom / Σ steepness. */
  private static final double MINIMUM = 0.3;

  private List<CompletedRound> run(String method, int rounds, String... more) throws Exception {
    List<String> settings =
        new ArrayList<>(
            List.of(
                "federation=f",
                "kafka.bootstrap-servers=nobody:9092",
                "training.learning-rate=0.02",
                "training.method=" + method,
                "round.limit=" + rounds,
                "cohort.size=" + bowls.size(),
                "cohort.min-available=" + bowls.size()));
    settings.addAll(List.of(more));
    List<CompletedRound> completed = new ArrayList<>();
    new InProcessFederation(
            FederationConfigLoader.load(null, settings),
            MODEL,
            MODEL.initialWeights(1),
            bowls.stream().map(bowl -> new FleetClient(bowl, 0)).toList())
        .run(completed::add);
    return completed;
  }

  private static double first(List<CompletedRound> rounds) {
    return rounds.get(rounds.size() - 1).weights().get(0)[0];
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          lag                       | cohort.size=4
          laq                       | cohort.size=4
          magnusson(10, 0.99, 4, 1) | cohort.size=4
          fedcomgate(0.7)           | cohort.size=4
          scaffold(1, 1)            | cohort.size=4
          scaffold(0.5, 1)          | cohort.size=2
          """)
  @Tag("full")
  void itFindsTheMinimum(String method, String cohort) throws Exception {
    assertThat(first(run(method, 200, cohort))).isCloseTo(MINIMUM, within(1e-3));
  }

  @Test
  void localStepsAloneMissIt() throws Exception {
    assertThat(first(run("fedcom", 50))).isNotCloseTo(MINIMUM, within(1e-2));
  }

  @Test
  void lazyClientsSendInFewRoundsAndTheirSilenceClosesTheOthers() throws Exception {
    assertThat(run("laq", 100).stream().flatMap(round -> round.report().contributions().stream()))
        .hasSize(400)
        .filteredOn(each -> each.payloadBytes() > 0)
        .hasSizeBetween(8, 80);
  }

  @Test
  void gridThatIsTooCoarseIsToldOf() throws Exception {
    assertThat(run("magnusson(4, 0.5)", 20))
        .anyMatch(round -> round.report().note().contains("saturated"));
    assertThatThrownBy(() -> run("magnusson(4, 0.99, 4, 1)", 1))
        .hasMessageContaining("4 bits for 18 parameters do not guarantee");
  }

  @Test
  void correctionsAddUpToZeroHoweverCoarselyUpdatesTravel() throws Exception {
    run("fedcomgate", 10, "encoding.preset=probabilistic(2, plain)");

    double[] corrections =
        bowls.stream().mapToDouble(bowl -> bowl.task.gradientCorrections().get(0)[0]).toArray();
    assertThat(Math.abs(corrections[0])).isGreaterThan(0.1);
    assertThat(Arrays.stream(corrections).sum()).isCloseTo(0, within(1e-4));
  }

  @Test
  void majorityMovesAWeightByOneStepHoweverLargeTheOthersGradientAndATieLeavesIt()
      throws Exception {
    double start = MODEL.initialWeights(1).get(0)[0];

    assertThat(first(run("sign-sgd(0.01)", 3))).isEqualTo(start);
    bowls = List.of(new Bowl(1, 2), new Bowl(1, 2), new Bowl(40, -5));
    assertThat(first(run("sign-sgd(0.01)", 3))).isCloseTo(start + 0.03, within(1e-6));
  }

  @Test
  void dittoLeavesTheCommonModelAloneAndKeepsOneBetweenItAndTheClientsOwnMinimum()
      throws Exception {
    double common = first(run("fedavg", 40, "training.steps=20"));

    assertThat(first(run("ditto(2)", 40, "training.steps=20"))).isEqualTo(common);
    assertThat((double) bowls.get(1).task.weights().get(0)[0])
        .isCloseTo((3 + common) / 2, within(1e-4));
  }

  @Test
  void personalResidualTrainsAsTopKAndScoresAModelNearerToTheClientsOwnMinimum() throws Exception {
    float[] plain = run("fedavg", 30, "encoding.preset=top-k(0.25, f16)").get(29).weights().get(0);

    float[] global = run("personal-residual(0.25)", 30).get(29).weights().get(0);

    assertThat(global).isEqualTo(plain);
    for (Bowl bowl : bowls) {
      assertThat(bowl.distance(bowl.evaluated)).isLessThan(bowl.distance(bowl.task));
    }
  }

  @ParameterizedTest
  @CsvSource({
    "encoding.error-feedback=false, requires encoding.error-feedback true",
    "encoding.fraction=0.01, requires encoding.fraction 0.1",
    "encoding.preset=top-k(0.01), which sets the encoding",
    "encoding.index=dense, has no effect"
  })
  void personalResidualRefusesAnEncodingWithAnotherResidual(String key, String reason) {
    assertThatThrownBy(() -> run("personal-residual", 1, key)).hasMessageContaining(reason);
  }

  @Test
  void localHeadIsTrainedOnAndNeverSent() throws Exception {
    assertThat(run("local-head", 20, "training.steps=20").get(19).weights().get(1))
        .isEqualTo(MODEL.initialWeights(1).get(1));
    assertThat(bowls.get(1).task.weights().get(1)[0]).isCloseTo(3, within(1e-4f));
  }

  @Test
  void admmEndsWithAModelThatHasItsShareOfWeights() throws Exception {
    CompletedRound last = run("admm(0.3, rounds=2)", 4, "model.max-exponent.parameters=23").get(3);
    float[] weights = last.weights().get(0);

    assertThat(IntStream.range(0, 10).filter(i -> Math.abs(weights[i]) > 1e-7)).hasSize(3);
    assertThat(last.report().contributions().get(0).payloadBytes())
        .as("8 values and their index")
        .isLessThan(40);
  }

  @Test
  void keyThatWouldUndoAMethodIsRefused() {
    assertThatThrownBy(() -> run("laq", 1, "cohort.over-selection=1.3"))
        .hasMessageFindingMatch("cohort.over-selection.*training.method laq, which requires");
  }

  /** Gradient descent on steepness/2·(w − bottom)², as its task asks. */
  private static final class Bowl implements LocalTrainer {
    private final double steepness;
    private final double bottom;
    private TrainingTask task;
    private TrainingTask evaluated;

    Bowl(double steepness, double bottom) {
      this.steepness = steepness;
      this.bottom = bottom;
    }

    @Override
    public long samples() {
      return 1;
    }

    @Override
    public TrainingResult train(TrainingTask given) {
      task = given;
      return new TrainingResult(task.ofBlocks(this::descend), 1, Map.of());
    }

    @Override
    public TrainingResult evaluate(TrainingTask given) {
      evaluated = given;
      return TrainingResult.UNMEASURED;
    }

    double distance(TrainingTask of) {
      return of.parameters(0).mapToDouble(i -> Math.pow(of.weights().get(0)[i] - bottom, 2)).sum();
    }

    private float[] descend(int block) {
      float[] start = task.weights().get(block);
      float[] w = start.clone();
      float[] correction = task.gradientCorrections().getOrDefault(block, new float[w.length]);
      for (int step = 0; step < task.settings().stepsOf(1); step++) {
        task.parameters(block)
            .filter(
                i -> task.subspace() == null || task.subspace().mask(block).orElseThrow()[i] > 0)
            .forEach(i ->
                w[i] -=
                    (float)
                        (task.settings().learningRate()
                            * (steepness * (w[i] - bottom)
                                + correction[i]
                                + task.settings().proximal() * (w[i] - start[i]))));
      }
      return w;
    }
  }
}
