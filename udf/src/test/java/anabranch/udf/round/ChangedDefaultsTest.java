// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.udf.message.Order;
import anabranch.udf.privacy.PrivacyPolicy;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class ChangedDefaultsTest {
  private static final FederationPolicy UNCAPPED =
      ReleasedCoordinatorStateTest.released(
          PolicyBuilder.policy().cohort(3).maxWeightRatio(Double.POSITIVE_INFINITY),
          PrivacyPolicy.NONE,
          null);

  private static List<String> logged(ControlPlane plane) {
    return ChangedDefaults.affecting(UNCAPPED, plane.coordinator().state());
  }

  @Test
  void upgradedFederationLogsEachChangeOnceAndKeepsItsGrid() throws IOException {
    ControlPlane plane = ReleasedCoordinatorStateTest.open("waiting", UNCAPPED);
    assertThat(logged(plane))
        .hasSize(3)
        .anyMatch(line -> line.contains("aggregation.clipping") && line.contains("'relative'"))
        .anyMatch(line -> line.contains("round.max-weight-ratio"))
        .anyMatch(line -> line.contains("aggregation.grid"));

    plane.restart(Duration.ZERO);
    assertThat(logged(plane)).isEmpty();
    plane.checkIn("c", 30);
    assertThat(plane.output.orders(Order.Begin.class))
        .isNotEmpty()
        .allMatch(
            begin -> !begin.terms().bands().finer() && begin.terms().unitExponent() == 16 + 5 - 51);
  }

  @Test
  void newFederationLogsNothingAndAdaptsItsGrid() {
    ControlPlane plane = ControlPlane.running(UNCAPPED, "a", "b", "c");
    assertThat(logged(plane)).isEmpty();
    assertThat(plane.output.orders(Order.Begin.class))
        .isNotEmpty()
        .allMatch(begin -> begin.terms().bands().finer());
  }
}
