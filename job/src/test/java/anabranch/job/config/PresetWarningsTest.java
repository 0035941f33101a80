// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.OpenerKey;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Warnings and errors lead to the sparse protected presets. */
class PresetWarningsTest {

  private static final String KEYS =
      "; protection.key-file=job.key; protection.job-key=%s; protection.openers=%s"
          .formatted(
              ExchangeKey.generate().publicKey().toHex(),
              OpenerKey.generate(1, 1).get(0).openers());

  private static FederationConfig masked(String settings) throws ConfigException {
    return Configurations.with((settings + KEYS).split("; "));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          privacy.preset=safer                                | use safer-top-binary
          privacy.preset=fedopt-asad                          | use fedopt-encrypted
          protection.kind=masked; encoding.preset=top-k(0.01) | Use privacy.preset masked-top-k
          privacy.preset=masked-top-k; encoding.fraction=0.02 | with its own fraction
          """)
  void warningNamesTheBetterPreset(String settings, String remedy) throws ConfigException {
    FederationConfig config = masked(settings);

    assertThat(PresetWarnings.of(config)).singleElement().asString().contains(remedy);
    assertThat(ConfigWarnings.atStartup(config)).containsAll(PresetWarnings.of(config));
  }

  @Test
  void currentPresetsGetNoWarning() throws ConfigException {
    assertThat(PresetWarnings.of(masked("privacy.preset=masked-top-k"))).isEmpty();
    assertThat(PresetWarnings.of(masked("privacy.preset=safer-top-binary"))).isEmpty();
    assertThat(PresetWarnings.of(Configurations.with("encoding.preset=top-k(0.01)"))).isEmpty();
  }

  @Test
  void refusedSparseEncodingNamesTheWayToBeSparse() {
    assertThatThrownBy(() -> masked("protection.kind=masked; encoding.preset=top-k(0.1, f16)"))
        .hasMessageContaining("with privacy.preset masked-top-k");
    assertThatThrownBy(() -> masked("privacy.preset=masked-top-k; encoding.preset=top-k(0.05)"))
        .hasMessageContaining("set the share with encoding.fraction");
    assertThatThrownBy(
            () -> Configurations.with("protection.kind=encrypted", "encoding.preset=top-k(0.1)"))
        .hasMessageContaining("with protection.slices");
  }
}
