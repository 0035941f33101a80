// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.Openers;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.RoundSettings;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.privacy.MaskedBuffers;
import anabranch.protocol.privacy.Tickets;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.privacy.PrivacyPolicy;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** An unmasking server that has a minute sends its answer in three parts, one every 50 s. */
class OpeningDeadlineTest {

  private static final List<String> CLIENTS = List.of("a", "bb", "ccc");
  private static final List<String> KEYS = List.of("ab".repeat(32));
  private static final Duration HOUR = Duration.ofHours(1);

  private ControlPlane plane;
  private long offset;

  @Test
  void eachPartRestartsTheDeadline() {
    assertThat(outcome(HOUR, 0, 1, 2)).isEqualTo(RoundOutcome.COMPLETED);
  }

  @Test
  void repeatedPartDoesNot() {
    assertThat(outcome(HOUR, 0, 0, 1, 2)).isEqualTo(RoundOutcome.NOT_OPENED);
  }

  @Test
  void maximumHolds() {
    assertThat(outcome(Duration.ofSeconds(140), 0, 1, 2)).isEqualTo(RoundOutcome.NOT_OPENED);
  }

  @Test
  void deadlineWithoutAMaximumIsFixed() {
    assertThat(outcome(null, 0, 1, 2)).isEqualTo(RoundOutcome.NOT_OPENED);
  }

  @Test
  void reportRecordsTheProtectionTheServersThatAnsweredAndTheTraining() {
    outcome(HOUR, 0, 1, 2);
    RoundReport report = plane.reports().get(0);
    assertThat(report.settings().protection()).isEqualTo("masked");
    assertThat(report.settings().unmasking())
        .isEqualTo(new RoundSettings.Unmasking(1, 1, List.of(1)));
    assertThat(report.settings().training().learningRate())
        .isEqualTo(plane.plan().training().learningRate());
    assertThat(JsonRecords.decodeRoundReport(JsonRecords.encode(report))).isEqualTo(report);

    outcome(null, 0, 1, 2);
    assertThat(plane.reports().get(0).settings().unmasking().answered()).isEmpty();
  }

  private RoundOutcome outcome(Duration max, int... parts) {
    Protection masked =
        new Protection(Protection.Kind.MASKED, KEYS.get(0), new Openers(1, KEYS, KEYS), 28, 0, 0);
    PrivacyPolicy privacy =
        new PrivacyPolicy(masked, "job.key", Duration.ofMinutes(1), false, null, max, 0);
    PartialFederation federation =
        new PartialFederation(
            PartialFederation.MANIFEST,
            ReleasedCoordinatorStateTest.released(
                PolicyBuilder.policy().cohort(3).quorum(3).minAvailable(3), privacy, null),
            true);
    plane = federation.plane;
    CLIENTS.forEach(client -> federation.checkIn(client, true, 0));
    for (String client : CLIENTS) {
      plane.receive(header(client, UpdateBuilder.session(client), 0, 1, new int[] {1, 2, 3}));
    }
    long session = Tickets.session(plane.announcement().opening());
    plane.visible();
    for (int part : parts) {
      plane.pass(Duration.ofSeconds(50));
      if (plane.reports().isEmpty()) {
        plane.receive(
            new RecordHeader.Answer(1, header("opener", session, part, 3, new int[] {part + 1})));
      }
    }
    return plane.reports().get(0).outcome();
  }

  private RecordHeader.Update header(
      String client, long session, int part, int parts, int[] segments) {
    return new RecordHeader.Update(
        UpdateBuilder.id(offset++),
        100,
        client,
        session,
        plane.plan().planId(),
        plane.plan().round(),
        part,
        parts,
        10,
        Map.of(MaskedBuffers.SUPPORT_METRIC, 1.0),
        segments,
        null,
        new TransformCode.Plain(),
        0,
        0,
        new float[0],
        0,
        0,
        Bytes.EMPTY,
        new Ticket(client, Bytes.of(client.getBytes(StandardCharsets.UTF_8)), Bytes.EMPTY),
        CLIENTS.contains(client) ? PartialFederation.list(plane.plan(), List.of("a")) : null,
        null,
        null);
  }
}
