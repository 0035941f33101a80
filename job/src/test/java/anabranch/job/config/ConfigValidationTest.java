// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ConfigValidationTest {

  @Test
  void quorumIsAtMostTheCohort() {
    assertThat(Configurations.error("cohort.size=3", "round.quorum=4"))
        .isEqualTo("--set: round.quorum: 4 is more than cohort.size, 3");
  }

  @Test
  void roundsDoNotOpenWithFewerClientsThanTheQuorum() {
    assertThat(Configurations.wrongPaths("cohort.min-available=9"))
        .containsExactly("cohort.min-available");
  }

  @Test
  void longestPauseIsNotShorterThanTheFirst() {
    assertThat(Configurations.error("round.retry.backoff=10min"))
        .isEqualTo("round.retry.max-backoff: 5min is shorter than round.retry.backoff, 10min");
  }

  @Test
  void keysOfAnotherScheduleAreRefused() {
    assertThat(Configurations.wrongPaths("schedule.blocks=freeze", "schedule.rounds-per-block=3"))
        .containsExactly("schedule.rounds-per-block");
    assertThat(Configurations.error("schedule.freeze.window=3"))
        .isEqualTo("--set: schedule.freeze.window: 3 has no effect: schedule.blocks is 'whole'");
  }

  @Test
  void keysOfTheOtherCurriculumAreRefused() {
    assertThat(
            Configurations.wrongPaths(
                "curriculum.kind=adaptive", "curriculum.gamma.from=0.1", "curriculum.rounds=9"))
        .containsExactly("curriculum.rounds");
    assertThat(Configurations.error("curriculum.adaptive.step=0.5"))
        .isEqualTo("--set: curriculum.adaptive.step: 0.5 has no effect: curriculum.kind is 'line'");
  }

  @Test
  void adaptiveCurriculumBeginsWithSomethingToMeasure() {
    assertThat(Configurations.error("curriculum.kind=adaptive", "curriculum.gamma.to=1"))
        .isEqualTo(
            "--set: curriculum.kind: adaptive needs curriculum.lambda.from or"
                + " curriculum.gamma.from above 0: otherwise clients do not measure nHSIC");
  }

  @Test
  void curriculumNeedsBatchesThatClientsCanMeasure() throws ConfigException {
    assertThat(Configurations.error("curriculum.gamma.to=1", "training.batch-size=1025"))
        .isEqualTo(
            "--set: training.batch-size: 1025 is too large for a curriculum: nHSIC "
                + "takes memory that grows with the square of the batch, so clients omit "
                + "its terms in batches of more than 1,024 samples");
    Configurations.with("curriculum.gamma.to=1", "training.batch-size=1024");
    Configurations.with("training.batch-size=1025");
  }

  @Test
  void curriculumThatFollowsTimeNeedsItsRounds() {
    assertThat(Configurations.wrongPaths("curriculum.time-weight=0.5"))
        .containsExactly("curriculum.rounds");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "aggregation.clipping=norm(1) | encoding.reference=weights | deltas, not weights",
        "aggregation.rule=median | encoding.preset=top-k(0.1) | contain every element",
        "aggregation.selection=krum | aggregation.rule=coordinate-count-mean | counts as 0",
        "aggregation.selection=krum(4) | cohort.size=10 | needs 11 updates a round",
        "aggregation.selection=geometric-median | cohort.size=401 | compares at most 400 updates",
        "round.trigger=semi-synchronous | aggregation.selection=krum | synchronous rounds",
        "round.trigger=semi-synchronous | encoding.reference=weights | set encoding.reference to delta",
        "round.trigger=semi-synchronous | encoding.transform=low-rank | synchronous rounds",
        "round.trigger=fedbuff(11) | cohort.size=10 | waits for more updates than the 10 clients",
        "training.adaptation=by-drift | report.similarity=false | set report.similarity to true",
        "cohort.sampling=ornstein-uhlenbeck | encoding.preset=stc(1/100) | set encoding.error-feedback to false",
        "round.staleness.discount=hinge | round.trigger=synchronous | has no effect",
        "round.trigger=fedasync | aggregation.rule=coordinate-count-mean | exactly the weighted mean",
      })
  void methodsThatNeedWholeUpdatesOrManyGetThem(String method, String other, String problem) {
    assertThat(Configurations.error(method, other))
        .startsWith("--set: " + method.replace("=", ": "))
        .contains(problem);
  }

  /** A round of clients that train without a break ends at its deadline with what has come. */
  @Test
  void quorumFollowsFromTheTrigger() throws ConfigException {
    assertThat(Configurations.with("cohort.size=30").round().quorum()).isEqualTo(30);
    assertThat(Configurations.with("cohort.size=30", "round.trigger=fedbuff").round().quorum())
        .isEqualTo(1);
    assertThat(
            Configurations.with("cohort.size=30", "round.quorum=7", "round.trigger=fedbuff")
                .round()
                .quorum())
        .isEqualTo(7);
  }

  @ParameterizedTest
  @ValueSource(strings = {"transactional.id", "isolation.level", "bootstrap.servers"})
  void propertiesThatAnabranchSetsAreRefused(String property) {
    assertThat(Configurations.error("kafka.properties.%s=x".formatted(property)))
        .isEqualTo(
            "--set: kafka.properties.%s: is set by Anabranch; remove it".formatted(property));
  }

  @Test
  void contradictionsOfSeveralKindsAreToldTogether() {
    assertThat(
            Configurations.wrongPaths(
                "round.quorum=11", "round.retry.backoff=10min", "encoding.index=rice"))
        .isEqualTo(List.of("round.quorum", "round.retry.max-backoff", "encoding.fraction"));
  }
}
