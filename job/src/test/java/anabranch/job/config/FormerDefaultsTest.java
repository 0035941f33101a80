// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.udf.aggregation.MagnitudeBounds;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class FormerDefaultsTest {
  private static final List<String> BASE = List.of("federation=f", "kafka.bootstrap-servers=b:1");

  @Test
  void settingsInPlanIdsAreThoseOfTheRelease() throws Exception {
    String unset = Configurations.with().settings();
    assertThat(
            Configurations.with("aggregation.clipping=relative", "round.max-weight-ratio=20")
                .settings())
        .isEqualTo(unset);
    assertThat(Configurations.with("aggregation.clipping=none").settings().lines())
        .contains("aggregation.clipping: none");
  }

  @Test
  void formerDefaultsFillOnlyWhatIsNeitherSetNorImplied() throws Exception {
    List<String> settings = new ArrayList<>(BASE);
    settings.addAll(List.of("training.method=scaffold", "model.max-exponent.buffers=20"));
    FederationConfig config = FederationConfigLoader.load(null, FormerDefaults.addTo(settings));

    assertThat(config.aggregation().clipping().isOn()).isFalse();
    assertThat(config.round().maxSamples()).isEqualTo(1);
    assertThat(config.round().maxWeightRatio()).isEqualTo(20);
    assertThat(config.bounds()).isEqualTo(new MagnitudeBounds(16, 20));
  }
}
