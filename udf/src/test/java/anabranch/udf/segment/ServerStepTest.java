// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.codec.Reference;
import anabranch.udf.aggregation.FixedPointGrid;
import anabranch.udf.aggregation.optimizer.ServerOptimizer;
import anabranch.udf.aggregation.optimizer.ServerOptimizers;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.rule.CoordinateCountMean;
import anabranch.udf.aggregation.rule.WeightedMean;
import anabranch.udf.testkit.OneSegment;
import java.util.Arrays;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** From contributions to the next version. */
class ServerStepTest {

  /** Two clients with 10 and 30 samples: McMahan et al., arXiv 1602.05629, algorithm 1. */
  @Test
  void weightedMeanOfTwoDeltasIsFedAvg() {
    assertThat(twoClients(Reference.DELTA, 1, 0, 0)).containsExactly(2.5f, -1);
  }

  @Test
  void hugeStepLeavesEveryOptimizerAbleToContinue() {
    for (var choice : ServerOptimizers.ALL.all()) {
      String name = ServerOptimizers.ALL.example(choice);
      ServerOptimizer optimizer = ServerOptimizers.ALL.parse(name);
      float[][] moments = new float[optimizer.arrays()][1];
      float[] model = {1};
      long step = 0;
      for (double mean : new double[] {1e42, -1e42, 0.5}) {
        model =
            new ServerStep(optimizer, moments, ++step).next(model, constant(mean), Reference.DELTA);

        assertThat(model[0]).as(name).isFinite();
        for (float[] array : moments) {
          assertThat(array[0]).as(name).isFinite();
        }
      }
    }
  }

  private static ServerStep.Mean constant(double value) {
    return new ServerStep.Mean() {
      @Override
      public void of(int from, int count, double[] mean) {
        Arrays.fill(mean, 0, count, value);
      }

      @Override
      public boolean isPartial() {
        return false;
      }
    };
  }

  @Test
  void deltaMovesTheModelByTheLearningRate() {
    assertThat(twoClients(Reference.DELTA, 0.5, 100, 200)).containsExactly(101.25f, 199.5f);
  }

  @Test
  void weightsDrawTheModelByTheLearningRate() {
    assertThat(twoClients(Reference.WEIGHTS, 1, 100, 200)).containsExactly(2.5f, -1);
    assertThat(twoClients(Reference.WEIGHTS, 0.25, 100, 200)).containsExactly(75.625f, 149.75f);
  }

  @Test
  void weightedMeanCountsAnAbsentCoordinateAsZero() {
    assertThat(
            new OneSegment(0, 0)
                .begin(new WeightedMean(), new Sgd(1), Reference.DELTA)
                .foldSparse(30, new int[] {0}, 8)
                .fold(10, 4, 4)
                .close())
        .containsExactly(7, 1);
  }

  @Test
  void coordinateCountMeanLeavesAnAbsentCoordinateOut() {
    assertThat(
            new OneSegment(1, 1, 1)
                .begin(new CoordinateCountMean(), new Sgd(1), Reference.DELTA)
                .foldSparse(30, new int[] {0}, 8)
                .foldSparse(10, new int[] {0, 1}, 4, 4)
                .close())
        .containsExactly(8, 5, 1);
  }

  @Test
  void coordinateThatNobodyListsKeepsItsWeight() {
    assertThat(
            new OneSegment(0.1f, 0.1f)
                .begin(new CoordinateCountMean(), new Sgd(1), Reference.WEIGHTS)
                .foldSparse(30, new int[] {1}, 8)
                .close())
        .containsExactly(0.1f, 8);
  }

  /** The scale changes the sum and not what it is divided by. */
  @Test
  void scaledContributionMovesTheModelLess() {
    assertThat(
            new OneSegment(0, 0)
                .begin(new WeightedMean(), new Sgd(1), Reference.DELTA)
                .fold(10, 0.5, 4, 8)
                .fold(10, 4, 8)
                .close())
        .containsExactly(3, 6);
  }

  @ParameterizedTest
  @EnumSource(Reference.class)
  void stepBeyondTheGreatestFloatEndsThere(Reference reference) {
    FixedPointGrid grid = FixedPointGrid.of(64, 1, 1);
    for (double learningRate : new double[] {1, 2, 1_000_000}) {
      OneSegment segment = new OneSegment(Float.MAX_VALUE, -Float.MAX_VALUE, 1, 0);
      for (int round = 0; round < 100; round++) {
        segment.begin(new WeightedMean(), new Sgd(learningRate), reference, grid);
        float[] next = segment.fold(1, 0x1p64f, -0x1p64f, -0x1p64f, 0).close();
        for (float value : next) {
          assertThat(value).isFinite();
        }
        assertThat(next[3]).isZero();
      }
    }
  }

  private static float[] twoClients(Reference reference, double learningRate, float... model) {
    return new OneSegment(model)
        .begin(new WeightedMean(), new Sgd(learningRate), reference)
        .fold(10, 1, 2)
        .fold(30, 3, -2)
        .close();
  }
}
