// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static anabranch.udf.testkit.PolicyBuilder.policy;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Topic;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Lossless;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.ProtocolVersion;
import anabranch.protocol.message.RoundReport;
import anabranch.udf.message.Order;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.Models;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** How versions travel when links are slow or clients are older, and what the report advises. */
class SlowLinksTest {

  private static final String UPGRADED = " features=link-rates";
  private static final Map<String, Double> SLOW = Map.of(Lossless.DOWNLOAD_RATE, 1e5);

  @Test
  void aSlowDownloadGetsLosslessDeltasBesideTheFullVersion() {
    ControlPlane plane = running(policy());

    assertThat(round(plane, Map.of()).delta()).isFalse();
    Order.Publish published = round(plane, SLOW);

    assertThat(List.of(published.lossless(), published.delta(), published.whole()))
        .containsOnly(true);
    assertThat(plane.announcement().blocks())
        .allMatch(block -> block.snapshot().version() == block.version());
    assertThat(plane.lastReport().metrics()).isEmpty();
  }

  @Test
  void theOperatorOrAnOlderClientTurnsLosslessDeltasOff() {
    ControlPlane never = running(policy().extra(Map.of("anabranch.lossless", "never")));
    ControlPlane mixed = running(policy());
    checkIn(mixed, "older", "");

    assertThat(round(never, SLOW).delta()).isFalse();
    assertThat(round(mixed, SLOW).delta()).isFalse();
  }

  @ParameterizedTest
  @ValueSource(ints = {4, 16})
  void theReportNamesTheSettingIfTransfersDominate(int secondsEachWay) {
    ControlPlane plane = running(policy());
    double rate = (double) Float.BYTES * Models.MANIFEST.size() / secondsEachWay;
    round(plane, Map.of());
    plane.pass(Duration.ofSeconds(40));

    round(plane, Map.of(Lossless.DOWNLOAD_RATE, rate, Lossless.UPLOAD_RATE, rate));

    assertThat(plane.lastReport().note())
        .isEqualTo(plane.lastReport().warnings().getOrDefault(RoundReport.SLOW_TRANSFERS, ""))
        .matches(
            secondsEachWay == 4
                ? ""
                : "transfers took much of the round: encoding.preset: bounded-error would save about 30 of its 40 s, .*");
  }

  @Test
  void theReportNamesTheSitesThatTheirUploadLimitHasDelayed() {
    ControlPlane plane = running(policy());
    round(plane, Map.of());
    assertThat(plane.lastReport().note()).isEmpty();

    round(plane, Map.of(Lossless.THROTTLED_SECONDS, 3.4));

    assertThat(plane.lastReport().note())
        .startsWith("the upload limit delayed the previous update of a, b by up to 3 s")
        .contains("--max-upload");
    assertThat(plane.lastReport().metrics()).isEmpty();
  }

  private static ControlPlane running(PolicyBuilder policy) {
    ControlPlane plane = ControlPlane.loaded(policy.build());
    checkIn(plane, "a", UPGRADED);
    checkIn(plane, "b", UPGRADED);
    plane.visible();
    return plane;
  }

  private static void checkIn(ControlPlane plane, String client, String agent) {
    plane.receive(
        new RecordHeader.CheckIn(
            new RecordId(Topic.CLIENTS, 0, 0, 0),
            new ClientCheckIn(
                client,
                UpdateBuilder.session(client),
                ClientCheckIn.Status.READY,
                ControlPlane.SAMPLES,
                0,
                agent,
                null,
                agent.isEmpty() ? ProtocolVersion.PLAIN : ProtocolVersion.CURRENT)));
  }

  private static Order.Publish round(ControlPlane plane, Map<String, Double> metrics) {
    Plan plan = plane.plan();
    plan.cohort()
        .forEach(client -> plane.send(UpdateBuilder.answer(client, plan).metrics(metrics)));
    List<Order.Publish> orders = plane.output.madeVersions();
    return orders.get(orders.size() - 1);
  }
}
