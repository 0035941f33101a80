// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.OpenerKey;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PrivacyConfigTest {

  private static FederationConfig load(String mode, String... more) throws ConfigException {
    List<String> settings =
        new ArrayList<>(List.of("federation=f", "kafka.bootstrap-servers=nobody:9092"));
    settings.add(
        (Set.of("job", "clients", "training").contains(mode) ? "noise.by=" : "protection.kind=")
            + mode);
    if (Set.of("sealed", "masked").contains(mode)) {
      settings.addAll(
          List.of(
              "protection.key-file=job.key",
              "protection.job-key=" + ExchangeKey.generate().publicKey().toHex()));
    }
    if (mode.equals("masked")) {
      settings.add("protection.openers=" + OpenerKey.generate(1, 1).get(0).openers());
    }
    settings.addAll(List.of(more));
    return FederationConfigLoader.load(null, settings);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          masked encrypted job clients | encoding.preset=top-k(0.1)      | tell of its data
          masked encrypted job clients | encoding.reference=weights      | only changes
          masked encrypted job clients | aggregation.rule=median         | more than the sum
          masked encrypted job clients | report.similarity=true          | single updates
          masked encrypted job clients | encoding.error-feedback=true    | later sums
          masked job | aggregation.rule=coordinate-count-mean            | more than the sum
          masked job | cohort.sampling=ornstein-uhlenbeck(0.3)           | whether a client sends
          masked encrypted | encoding.value=f16                          | whole numbers
          masked    | round.trigger=fedbuff(3)                           | one sum a plan
          masked    | round.quorum=2                                     | fewer than 3
          masked    | protection.bits=12 noise.by=job                    | cut towards 0
          masked    | cohort.size=20 protection.bits=8                   | updates that a sum
          encrypted | round.quorum=1                                     | version of one update
          encrypted | encoding.preset=subsample(0.1)                     | ciphertext is dense
          encrypted | encoding.preset=low-rank(4)                        | cannot read the model
          encrypted | aggregation.optimizer=sgd(0.5)                     | cannot read the model
          encrypted | downlink.preset=stc(1/20)                          | cannot read the model
          encrypted | schedule.blocks=freeze                             | cannot read the model
          encrypted | noise.by=job                                       | cannot read the model
          encrypted | noise.honest=3 noise.by=clients                    | only in a masked sum
          job       | noise.epsilon=0.1                                  | one round costs more
          training  | training.mask-absent-labels=true                   | one record
          plain     | noise.epsilon=8                                    | nobody adds any
          """)
  void whatWouldUndoItIsRefusedWithKeyAndReason(String modes, String settings, String reason) {
    for (String mode : modes.split(" ")) {
      assertThatThrownBy(() -> load(mode, settings.split(" ")), mode)
          .hasMessageFindingMatch(settings.split("=")[0] + ".*" + reason);
    }
  }

  @Test
  void sealsAndNoiseInsideTrainingGoWithAnyEncodingAndRule() throws ConfigException {
    for (String mode : List.of("sealed", "training")) {
      assertThat(
              load(
                      mode,
                      "encoding.preset=top-k(0.1, f16)",
                      "aggregation.rule=coordinate-count-mean")
                  .policy()
                  .encoding()
                  .errorFeedback())
          .isTrue();
    }
  }
}
