// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.message.TrainingSettings;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class FactsForSitesTest {
  private static FederationConfig with(String settings) throws ConfigException {
    return FederationConfigLoader.load(
        null, List.of(("federation=f kafka.bootstrap-servers=localhost:1 " + settings).split(" ")));
  }

  @Test
  void planNamesTheSettingsThatWereSetToTheirDefaults() throws ConfigException {
    assertThat(with("training.epochs=3").training().extra()).isEmpty();
    assertThat(with("training.learning-rate=0.05 training.batch-size=20").training().extra())
        .isEqualTo(Map.of("anabranch.explicit", "batchSize,learningRate"));
  }

  @Test
  void defaultsAreThoseOfTheProtocol() throws ConfigException {
    assertThat(with("").training()).isEqualTo(new TrainingSettings(1, 20, 0.05, 0, 0, Map.of()));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "protection.kind=encrypted",
        "noise.by=training",
        "cohort.sampling=by-samples",
        "cohort.min-samples=2",
        "round.max-weight-ratio=20",
        "training.steps=5",
        "training.method=ditto"
      })
  void settingNeedsTheCountBeforeTraining(String setting) throws ConfigException {
    assertThat(with(setting).policy().needsEarlyCount()).contains(setting.split("=")[0]);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"", "round.max-samples=100", "round.trigger=fedbuff", "training.proximal=1"})
  void firstRoundMayCount(String setting) throws ConfigException {
    assertThat(with(setting).policy().needsEarlyCount()).isEmpty();
  }
}
