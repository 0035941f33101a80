// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import static anabranch.experiments.TestRuns.join;
import static anabranch.experiments.TestRuns.tuned;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.experiments.scalefl.Scalefl;
import anabranch.experiments.scalefl.ScaleflSettings;
import java.util.List;
import org.junit.jupiter.api.Test;

/** On the experiment that tunes most. */
class TuningTest {

  private static final Scalefl EXPERIMENT = new Scalefl();
  private static final Hyperparameters USUAL = EXPERIMENT.grid().usual();
  private static final String SCALEFL = "scalefl";
  private static final String HETEROFL = "heterofl";

  private static Tuning<ScaleflSettings> tuning(
      List<Run<ScaleflSettings>> runs, List<Run<ScaleflSettings>> diverged) {
    return new Tuning<>(
        EXPERIMENT,
        runs,
        diverged.stream().map(run -> new Divergence<>(run.settings(), "value 0 is NaN")).toList(),
        TestRuns.scale(EXPERIMENT));
  }

  private static List<Run<ScaleflSettings>> runs(
      String method, Hyperparameters knobs, double shift) {
    return tuned(EXPERIMENT, method, knobs, shift);
  }

  @Test
  void chosenIsTheBestMeanOfBothSeeds() {
    Hyperparameters steady = new Hyperparameters(0.02, 1);
    Hyperparameters uneven = new Hyperparameters(0.05, 1);
    Tuning<ScaleflSettings> tuning =
        tuning(
            join(
                runs(SCALEFL, steady, 70),
                join(
                    runs(SCALEFL, uneven, 60).subList(0, 1),
                    runs(SCALEFL, uneven, 79).subList(1, 2))),
            List.of());

    assertThat(tuning.knobs(SCALEFL)).isEqualTo(steady);
    assertThat(tuning.choice(SCALEFL).orElseThrow().accuracy()).isEqualTo(80);
    assertThat(tuning.knobs(HETEROFL)).isEqualTo(USUAL);
  }

  @Test
  void knobsAtWhichAnyRunDivergedAreNoChoice() {
    Hyperparameters wild = new Hyperparameters(0.05, 1);
    List<Run<ScaleflSettings>> runs = join(runs(SCALEFL, wild, 9), runs(SCALEFL, USUAL, 0));
    Run<ScaleflSettings> counted =
        TestRuns.run(EXPERIMENT, new Cell(SCALEFL, "dirichlet(0.5)", 3), wild, 1, 0);

    assertThat(tuning(runs, List.of()).knobs(SCALEFL)).isEqualTo(wild);
    assertThat(tuning(runs, List.of(counted)).knobs(SCALEFL)).isEqualTo(USUAL);
  }

  @Test
  void knobsThatLackOneOfTheSeedsAreNoChoiceYet() {
    Tuning<ScaleflSettings> tuning =
        tuning(runs(SCALEFL, new Hyperparameters(0.05, 1), 9).subList(0, 1), List.of());

    assertThat(tuning.choices()).isEmpty();
    assertThat(tuning.knobs(SCALEFL)).isEqualTo(USUAL);
  }

  @Test
  void strengthsAreTriedAtTheBestLearningRateOnceAllRatesHaveRun() {
    List<Double> rates = EXPERIMENT.grid().learningRates();
    List<Run<ScaleflSettings>> highest = runs(HETEROFL, new Hyperparameters(rates.get(3), 1), 0);
    List<Run<ScaleflSettings>> some =
        join(
            runs(HETEROFL, new Hyperparameters(rates.get(0), 1), 0),
            runs(HETEROFL, new Hyperparameters(rates.get(1), 1), 9));
    List<Run<ScaleflSettings>> all =
        join(some, runs(HETEROFL, new Hyperparameters(rates.get(2), 1), 5));

    assertThat(tuning(some, highest).toTry(HETEROFL))
        .containsExactlyElementsOf(
            rates.stream().map(rate -> new Hyperparameters(rate, 1)).toList());
    Tuning<ScaleflSettings> complete = tuning(all, highest);
    assertThat(complete.toTry(HETEROFL))
        .containsExactly(
            new Hyperparameters(rates.get(1), 0.5),
            new Hyperparameters(rates.get(1), 1),
            new Hyperparameters(rates.get(1), 2));
    assertThat(complete.tried(HETEROFL)).isEqualTo(rates.size());
  }

  @Test
  void variantsHaveTheKnobsOfTheWholeMethodWhateverTheirOwnRunsSay() {
    Hyperparameters chosen = new Hyperparameters(0.01, 2);
    Tuning<ScaleflSettings> tuning =
        tuning(
            join(
                runs(SCALEFL, chosen, 0),
                runs("ablation-no-tail", new Hyperparameters(0.05, 0.5), 9)),
            List.of());

    assertThat(tuning.knobs("ablation-no-tail")).isEqualTo(chosen);
    assertThat(tuning.choices()).extracting(Tuning.Choice::method).containsExactly(SCALEFL);
  }
}
