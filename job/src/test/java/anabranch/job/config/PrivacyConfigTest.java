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
            + (mode.equals("between") ? "masked" : mode));
    if (mode.equals("between")) {
      settings.add("protection.scheme=between-sites");
    }
    if (Set.of("sealed", "masked", "between").contains(mode)) {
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
          encrypted job clients | encoding.preset=top-k(0.1)             | reveals its data
          masked encrypted job clients | encoding.reference=weights      | deltas, not weights
          masked encrypted job clients | aggregation.rule=median         | weighted sum
          masked encrypted job clients | report.similarity=true          | individual updates
          masked encrypted job clients | encoding.error-feedback=true    | earlier rounds
          masked job | aggregation.rule=coordinate-count-mean            | weighted sum
          masked job | cohort.sampling=ornstein-uhlenbeck(0.3)           | reveals its data
          masked encrypted | encoding.value=f16                          | does not quantize
          masked    | round.trigger=fedbuff(3)                           | synchronous rounds
          between   | round.quorum=9                                     | all selected sites
          between   | cohort.over-selection=1.2                          | all selected sites
          between   | round.trigger=fedbuff(3)                           | synchronous rounds
          between   | protection.opening-deadline=5s                     | no unmasking server
          masked    | protection.scheme=between-sites                    | no unmasking server
          plain sealed | protection.scheme=between-sites                 | there are no masks
          masked plain | protection.words=scaled                         | needs masks between sites
          between   | protection.words=scaled protection.bits=16         | cannot be combined
          between   | protection.words=scaled cohort.size=33 round.quorum=33 cohort.min-available=33 | too coarse
          masked    | round.quorum=2                                     | fewer than 3
          masked    | protection.bits=12 noise.by=job                    | truncated toward 0
          masked    | cohort.size=20 protection.bits=8                   | updates that a sum
          encrypted | round.quorum=1                                     | version of one update
          encrypted | encoding.preset=subsample(0.1)                     | every element
          encrypted | encoding.preset=low-rank(4)                        | can read the model
          encrypted | aggregation.optimizer=sgd(0.5)                     | an optimizer step
          encrypted | downlink.preset=stc(1/20)                          | can read the model
          encrypted | schedule.blocks=freeze                             | can read the model
          encrypted | noise.by=job                                       | can read the model
          encrypted | noise.honest=3 noise.by=clients                    | only in a masked sum
          job       | noise.epsilon=0.1                                  | one round costs more
          training  | training.mask-absent-labels=true                   | gradient of another
          plain     | noise.epsilon=8                                    | requires differential privacy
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

  @Test
  void slicesHaveNoErrorFeedbackUnderNoiseByClients() throws ConfigException {
    String slices = "protection.slices=3";
    String noise = "noise.by=clients";

    assertThat(load("encrypted", slices).encoding().errorFeedback()).isTrue();
    assertThat(load("encrypted", slices, noise, "noise.clip=0.1").encoding().errorFeedback())
        .isFalse();
    assertThatThrownBy(() -> load("encrypted", slices, noise, "encoding.error-feedback=true"))
        .hasMessageContaining("noise.by clients");
  }
}
