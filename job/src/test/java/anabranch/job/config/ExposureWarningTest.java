// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class ExposureWarningTest {
  private static boolean warns(String brokers, String... settings) throws ConfigException {
    List<String> all =
        new ArrayList<>(List.of("federation=f", "kafka.bootstrap-servers=" + brokers));
    all.addAll(List.of(settings));
    return ExposureWarning.of(FederationConfigLoader.load(null, all)).isPresent();
  }

  @Test
  void warnsAboutOpenRemoteFederationWithoutLimits() throws Exception {
    assertThat(warns("kafka.example.org:9092")).isTrue();
    assertThat(warns("localhost:9092,localhost.example.org:9092")).isTrue();
  }

  @Test
  void isQuietOnLoopbackOrWithAnyGuard() throws Exception {
    assertThat(warns("localhost:9092,127.0.0.2:9093")).isFalse();
    for (String guard :
        List.of(
            "auth=signed",
            "aggregation.clipping=relative",
            "round.max-weight-ratio=20",
            "aggregation.rule=median")) {
      assertThat(warns("kafka.example.org:9092", guard)).as(guard).isFalse();
    }
  }
}
