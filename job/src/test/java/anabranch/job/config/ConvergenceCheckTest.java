// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The messages and their limits. {@code ConvexSweepTest} checks them against real runs. */
class ConvergenceCheckTest {

  private static FederationConfig load(String settings) throws ConfigException {
    return Configurations.with(settings.split("; "));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          aggregation.optimizer=control-variate                          | Set training.method to scaffold
          aggregation.optimizer=control-variate; training.method=laq     | Set training.method to scaffold
          aggregation.rule=majority-vote                                 | sgd(0.001)
          aggregation.rule=majority-vote; aggregation.optimizer=momentum | sgd(0.001)
          """)
  void whatCannotWorkStillLoadsButCannotBeCreated(String settings, String remedy)
      throws ConfigException {
    FederationConfig config = load(settings);

    assertThat(ConvergenceCheck.warnings(config)).singleElement().asString().contains(remedy);
    assertThatThrownBy(() -> ConvergenceCheck.requireTrainable(config, "f.yaml"))
        .hasMessageContainingAll("f.yaml: 1 error", remedy);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          aggregation.optimizer=control-variate(1, 0.5)            | use the optimizer momentum
          training.method=fedcomgate; encoding.error-feedback=true | Set it to false
          training.method=scaffold; encoding.preset=low-rank(4)    | a low-rank encoding
          encoding.preset=subsample(0.1); cohort.size=4            | at least 0.20
          encoding.preset=subsample(0.4); noise.by=job             | at least 0.50
          aggregation.optimizer=momentum; round.trigger=fedbuff(3) | stale updates
          training.method=lag; downlink.preset=top-k(0.2, f16)     | Use dense-f16
          training.method=laq; downlink.preset=random-k(0.1)       | laq keeps reusing
          encoding.preset=group-stc(1/25)                          | Set encoding.lookahead to true
          encoding.preset=top-k(0.02); training.method=ditto       | 50 rounds, so training can diverge. Send
          aggregation.rule=coordinate-count-mean; encoding.preset=stc(0.1) | Use weighted-mean
          aggregation.optimizer=momentum; encoding.preset=bounded-error | to bounded-error(0.25)
          aggregation.optimizer=adam; encoding.preset=bounded-error(0.4) | to bounded-error(0.25)
          """)
  void whatMayWorkGetsAWarningWithItsRemedy(String settings, String remedy) throws ConfigException {
    FederationConfig config = load(settings);

    ConvergenceCheck.requireTrainable(config, "f.yaml");
    assertThat(ConvergenceCheck.warnings(config)).singleElement().asString().contains(remedy);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "training.method=scaffold",
        "training.method=sign-sgd",
        "training.method=lag; downlink.preset=dense-f16",
        "training.method=custom; training.extra.method=own; aggregation.optimizer=control-variate",
        "aggregation.rule=majority-vote; aggregation.optimizer=sgd(0.01)",
        "encoding.preset=subsample(0.2); cohort.size=4",
        "encoding.preset=subsample(0.5); noise.by=job",
        "encoding.preset=stc(1/100); encoding.lookahead=true",
        "encoding.preset=top-k(0.1, f16)",
        "encoding.preset=bounded-error",
        "encoding.preset=bounded-error(0.25); aggregation.optimizer=momentum",
        "aggregation.optimizer=momentum"
      })
  void remediesGetNoWarning(String settings) throws ConfigException {
    assertThat(ConvergenceCheck.warnings(load(settings))).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({
    "encoding.preset=dense-f16, no effect without error feedback",
    "training.method=personal-residual, requires plain local training"
  })
  void lookaheadNeedsAResidualAndPlainTraining(String setting, String message) {
    assertThatThrownBy(() -> load("encoding.lookahead=true; " + setting))
        .hasMessageContaining(message);
  }

  @Test
  void fedComGateTurnsOffTheErrorFeedbackOfAPresetAndChangesNothingElse() throws ConfigException {
    String method = "training.method=fedcomgate";

    assertThat(load(method + "; encoding.preset=stc(0.1)").encoding().errorFeedback()).isFalse();
    assertThat(load(method).settings()).doesNotContain("error-feedback");
  }
}
