// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.OpenerKey;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PrivacyWarningsTest {
  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          noise.by=job stop.metric=loss                      | withdrawn, because stop.metric
          noise.by=job stop.metric=loss stop.target=0.1      | withdrawn, because stop.metric
          noise.by=job stop.metric=loss stop.patience=3      | withdrawn, because stop.metric
          noise.by=job                                       | metrics without noise
          noise.by=clients                                   | self-declared
          noise.by=training                                  | self-declared
          noise.by=clients stop.metric=loss stop.target=0.1  | no effect
          noise.by=training stop.metric=loss stop.patience=3 | no effect
          """)
  void settingIsAcceptedWithAWarning(String settings, String warning) throws ConfigException {
    assertThat(warnings(settings)).contains(warning);
  }

  @Test
  void noiseByTheJobIsSelfDeclaredOnlyIfSitesClip() throws ConfigException {
    String masked =
        " protection.kind=masked protection.key-file=job.key protection.job-key=%s protection.openers=%s"
            .formatted(
                ExchangeKey.generate().publicKey().toHex(),
                OpenerKey.generate(1, 1).get(0).openers());

    assertThat(warnings("noise.by=job")).doesNotContain("self-declared", "withdrawn");
    assertThat(warnings("noise.by=job" + masked)).contains("self-declared");
    assertThat(warnings("stop.metric=loss")).doesNotContain("epsilon");
  }

  private static String warnings(String settings) throws ConfigException {
    List<String> all =
        new ArrayList<>(List.of("federation=f", "kafka.bootstrap-servers=localhost:9092"));
    all.addAll(List.of(settings.split(" ")));
    return String.join("\n", ConfigWarnings.of(FederationConfigLoader.load(null, all), 10, 1));
  }
}
