// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.doctor;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import org.junit.jupiter.api.Test;

/** What the doctor makes of a cluster's configuration. */
class FlinkSettingsTest {

  @Test
  void clusterThatForgetsItsJobsIsWarnedOf() {
    assertThat(HighAvailabilityCheck.judge(Map.of()).status()).isEqualTo(Status.WARNING);
    assertThat(HighAvailabilityCheck.judge(Map.of("high-availability.type", "NONE")).status())
        .isEqualTo(Status.WARNING);

    Finding remembered =
        HighAvailabilityCheck.judge(
            Map.of(
                "high-availability.type", "zookeeper",
                "high-availability.storageDir", "file:///shared"));
    assertThat(remembered.status()).isEqualTo(Status.OK);
    assertThat(remembered.found()).isEqualTo("zookeeper, in file:///shared");
  }

  @Test
  void restThatAnybodyReachesIsWarnedOf() {
    Finding open = RestAccessCheck.judge(Map.of("rest.port", "8082"));
    assertThat(open.status()).isEqualTo(Status.WARNING);
    assertThat(open.found()).contains("port 8082 ");
    assertThat(access(Map.of("rest.bind-address", "0.0.0.0"))).isEqualTo(Status.WARNING);
    assertThat(access(Map.of("rest.bind-address", "jobmanager.invalid"))).isEqualTo(Status.WARNING);
    assertThat(access(Map.of("rest.bind-address", "localhost"))).isEqualTo(Status.OK);
  }

  /** Encryption alone keeps nobody out. */
  @Test
  void restThatAsksForCertificatesMayBeReached() {
    Map<String, String> encrypted = Map.of("security.ssl.rest.enabled", "true");
    assertThat(access(encrypted)).isEqualTo(Status.WARNING);
    assertThat(
            access(
                Map.of(
                    "security.ssl.rest.enabled", "true",
                    "security.ssl.rest.authentication-enabled", "true")))
        .isEqualTo(Status.OK);
  }

  private static Status access(Map<String, String> settings) {
    return RestAccessCheck.judge(settings).status();
  }
}
