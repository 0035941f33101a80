// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.OpenerKey;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class LowRankValidationTest {
  private static final String PRESET = "encoding.preset=shared-low-rank; ";
  private static final String MASKS =
      "; protection.kind=masked; protection.key-file=job.key; protection.job-key=%s; protection.openers=%s"
          .formatted(
              ExchangeKey.generate().publicKey().toHex(),
              OpenerKey.generate(1, 1).get(0).openers());
  private static final List<String> PROTECTIONS = List.of("", MASKS);

  private static FederationConfig load(String settings) throws ConfigException {
    return Configurations.with(settings.split("; "));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "noise.by=training",
        "aggregation.optimizer=momentum",
        "cohort.over-selection=1.5",
        "schedule.blocks=round-robin",
        "training.proximal=0.1",
        "evaluation.every=2"
      })
  void presetWorksWith(String setting) throws ConfigException {
    for (String protection : PROTECTIONS) {
      FederationConfig config = load(PRESET + setting + protection);

      assertThat(config.encoding().preset()).isEqualTo("shared-low-rank(14)");
      assertThat(config.policy().downlink().encoding().preset()).startsWith("bounded-error");
      assertThat(config.bounds().parameters()).isEqualTo(64);
      assertThat(config.policy().needsEarlyCount()).isPresent();
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "noise.by=job",
        "noise.by=clients",
        "aggregation.clipping=norm(1)",
        "aggregation.clipping=relative",
        "aggregation.rule=median",
        "aggregation.selection=krum",
        "round.trigger=fedbuff(3)",
        "training.method=scaffold",
        "report.similarity=true",
        "encoding.error-feedback=false",
        "protection.bits=20",
        "cohort.size=1001"
      })
  void whatDoesNotHoldIsRefusedByName(String setting) {
    for (String protection : PROTECTIONS) {
      assertThatThrownBy(() -> load(PRESET + setting + protection))
          .hasMessageContaining("shared-low-rank")
          .hasMessageContaining(setting.split("=")[0]);
    }
  }

  @Test
  void gridTakesNoiseInTrainingAndMomentumAndRefusesTheRestByName() throws ConfigException {
    String grid = "encoding.preset=shared-grid; ";
    for (String protection : PROTECTIONS) {
      FederationConfig config = load(grid + "aggregation.optimizer=nesterov" + protection);

      assertThat(config.policy().downlink().encoding().preset()).isEqualTo("bounded-error(0.1)");
      assertThat(ConvergenceCheck.warnings(config)).isEmpty();
      assertThat(load(grid + "noise.by=training" + protection).encoding().preset())
          .isEqualTo("shared-grid");
      for (String setting :
          List.of(
              "noise.by=job",
              "noise.by=clients",
              "aggregation.clipping=norm(1)",
              "encoding.lookahead=true")) {
        assertThatThrownBy(() -> load(grid + setting + protection))
            .hasMessageContaining("shared-grid")
            .hasMessageContaining(setting.split("=")[0]);
      }
    }
  }

  @Test
  void misplacedPresetsNameTheRightOne() {
    assertThatThrownBy(() -> load("downlink.preset=shared-low-rank"))
        .hasMessageContaining("Set it as encoding.preset");
    assertThatThrownBy(() -> load("encoding.preset=bounded-error" + MASKS))
        .hasMessageContaining("use the preset shared-grid");
    assertThatThrownBy(() -> load("encoding.preset=shared-low-rank(65)"))
        .hasMessageContaining("rank must be 1 to 64");
  }

  @Test
  void strongMomentumGetsAWarning() throws ConfigException {
    assertThat(ConvergenceCheck.warnings(load(PRESET + "aggregation.optimizer=momentum")))
        .singleElement()
        .asString()
        .contains("can diverge with shared-low-rank");
    assertThat(ConvergenceCheck.warnings(load(PRESET + "aggregation.optimizer=sgd"))).isEmpty();
  }
}
