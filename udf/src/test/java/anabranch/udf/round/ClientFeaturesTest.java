// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Topic;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientFeature;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.round.registry.ClientRegistry;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;

class ClientFeaturesTest {
  @Test
  void declaredFeaturesSurviveARestore() {
    ControlPlane plane = ControlPlane.running(PolicyBuilder.policy().build(), "current");
    plane.receive(
        new RecordHeader.CheckIn(
            new RecordId(Topic.CLIENTS, 0, 99, 0),
            new ClientCheckIn(
                "partial", 1, ClientCheckIn.Status.READY, 1, 0, "own features=rollback")));
    plane.restart(Duration.ZERO);

    ClientRegistry registry = plane.coordinator().state().registry;
    assertThat(ClientFeature.values())
        .filteredOn(feature -> !feature.isDeclaredBy(registry.get("current")))
        .containsExactly(
            ClientFeature.TENSOR_LISTS,
            ClientFeature.PROVISIONAL_COUNT,
            ClientFeature.LINK_RATES,
            ClientFeature.EVALUATOR);
    assertThat(ClientFeature.values())
        .filteredOn(feature -> feature.isDeclaredBy(registry.get("partial")))
        .containsExactly(ClientFeature.ROLLBACK);
  }

  @Test
  void reportNamesTheSitesThatIgnoreLookahead() {
    assertThat(noteWithAnOldSite(Map.of("anabranch.lookahead", "true")))
        .contains("upgrade old: without the client feature lookahead");
    assertThat(noteWithAnOldSite(Map.of())).doesNotContain("upgrade");
  }

  private static String noteWithAnOldSite(Map<String, String> extra) {
    ControlPlane plane =
        ControlPlane.running(
            PolicyBuilder.policy().cohort(2).minAvailable(2).extra(extra).build(), "current");
    plane.receive(
        new RecordHeader.CheckIn(
            new RecordId(Topic.CLIENTS, 0, 99, 0),
            new ClientCheckIn(
                "old", UpdateBuilder.session("old"), ClientCheckIn.Status.READY, 10, 0, "own")));
    plane.answer("current");
    plane.answer("old");
    assertThat(plane.lastReport().contributions()).hasSize(2);
    return plane.lastReport().note();
  }
}
