// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.experiments.robust.Robust;
import anabranch.experiments.robust.RobustSettings;
import anabranch.experiments.scalefl.Scalefl;
import anabranch.experiments.scalefl.ScaleflSettings;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** The figures at the top of a page follow from the runs. */
class AdviceTest {

  private static final Scalefl SCALEFL = new Scalefl();
  private static final Robust ROBUST = new Robust();
  private static final String SPLIT = "dirichlet(0.5)";

  private static <S extends Settings> Run<S> run(
      Experiment<S> experiment, Cell cell, long megabytes, double shift) {
    return TestRuns.run(experiment, cell, experiment.grid().usual(), megabytes, shift);
  }

  private static <S extends Settings> Runs<S> runs(Experiment<S> experiment, List<Run<S>> all) {
    return new Runs<>(experiment, all, List.of(), TestRuns.scale(experiment));
  }

  @Test
  void figuresUseOnlyTheSeedsThatBothMethodsHave() {
    List<Run<ScaleflSettings>> all =
        List.of(
            run(SCALEFL, new Cell("heterofl", SPLIT, 1), 6, 0),
            run(SCALEFL, new Cell("heterofl", SPLIT, 2), 100, 50),
            run(SCALEFL, new Cell("scalefl", SPLIT, 1), 2, -3));
    var figures = new Figures<>(runs(SCALEFL, all), SPLIT);

    assertThat(figures.difference("scalefl", "heterofl")).isEqualTo(-3);
    assertThat(figures.uplinkRatio("heterofl", "scalefl")).isEqualTo(3);
    assertThat(figures.downlinkRatio("heterofl", "scalefl")).isEqualTo(1);
    assertThat(figures.difference("scalefl", "allsmall")).isNaN();
    assertThat(figures.uplinkRatio("scalefl", "allsmall")).isNaN();
    assertThat(figures.mean("scalefl", "unknown")).isNaN();
  }

  @Test
  void adviceQuotesTheRunsAndOmitsWhatWasNotMeasured() {
    String trimmed = "aggregation.rule=trimmed-mean(0.2)";
    List<Run<RobustSettings>> all =
        List.of(
            run(ROBUST, new Cell("aggregation.rule=weighted-mean", "0 hostile", 1), 1, 20),
            run(ROBUST, new Cell(trimmed, "0 hostile", 1), 1, 18.5),
            run(ROBUST, new Cell(trimmed, "2 hostile", 1), 1, 13));

    assertThat(ExperimentRunner.page(ROBUST, runs(ROBUST, all), Map.of()))
        .contains("-1.5 points without an attack and -7.0 with it")
        .doesNotContain("multi-krum", "NaN");
  }
}
