// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Openers;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.RejectedRecord;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.TensorList;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.message.UploadTerms;
import anabranch.protocol.privacy.MaskedBuffers;
import anabranch.protocol.privacy.Tickets;
import anabranch.udf.message.Order;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.privacy.PrivacyPolicy;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Which segments masked rounds name, and how clients have a round reopened with others. */
class CommonSegmentsTest {

  private static final List<String> CLIENTS = List.of("a", "bb", "ccc", "dddd");
  private static final List<String> KEYS = Collections.nCopies(3, "ab".repeat(32));
  private static final PrivacyPolicy MASKED =
      new PrivacyPolicy(
          new Protection(Protection.Kind.MASKED, KEYS.get(0), new Openers(2, KEYS, KEYS), 28, 0, 0),
          "job.key",
          Duration.ofMinutes(1),
          false);

  private final PartialFederation federation =
      new PartialFederation(
          PartialFederation.MANIFEST,
          ReleasedCoordinatorStateTest.released(
              PolicyBuilder.policy().cohort(4).quorum(3).minAvailable(4), MASKED, null),
          true);
  private final ControlPlane plane = federation.plane;
  private long offset;

  private void start(boolean allUpgraded) {
    CLIENTS.forEach(client -> federation.checkIn(client, allUpgraded || !client.equals("a"), 0));
  }

  private int[] named() {
    return UploadTerms.segments(plane.plan(), PartialFederation.MANIFEST).stream().toArray();
  }

  private RecordHeader.Update header(
      String client, long session, TensorList list, int... segments) {
    Plan plan = plane.plan();
    return new RecordHeader.Update(
        UpdateBuilder.id(offset++),
        100,
        client,
        session,
        plan.planId(),
        plan.round(),
        0,
        1,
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
        list,
        null,
        null);
  }

  private void send(String client, List<String> tensors, int... segments) {
    TensorList list = PartialFederation.list(plane.plan(), tensors);
    plane.receive(header(client, UpdateBuilder.session(client), list, segments));
    plane.restart(Duration.ZERO);
  }

  private void upload(List<String> clients, String... tensors) {
    clients.forEach(client -> send(client, List.of(tensors), named()));
  }

  private void unmask(int... segments) {
    long session = Tickets.session(plane.announcement().opening());
    List.of(1, 2)
        .forEach(opener ->
            plane.receive(
                new RecordHeader.Answer(opener, header("opener", session, null, segments))));
    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.COMPLETED);
  }

  @Test
  void setStartsWithoutFrozenBlocksAndShrinksToWhatIsTrained() {
    start(true);
    assertThat(named()).containsExactly(1, 2, 3);

    upload(CLIENTS, "a");
    unmask(1, 2, 3);

    assertThat(federation.versions()).containsExactly(0L, 1L, 0L);
    assertThat(named()).containsExactly(1);
  }

  @Test
  void requestReopensTheSameRoundWithoutAFailure() {
    start(true);
    Plan first = plane.plan();

    upload(CLIENTS.subList(0, 3), "a");
    send("dddd", List.of("a", "base.b"));

    Plan second = plane.plan();
    assertThat(named()).containsExactly(0, 1);
    assertThat(second.planId()).isNotEqualTo(first.planId());
    assertThat(second)
        .extracting(Plan::round, Plan::seed, Plan::cohort)
        .containsExactly(first.round(), first.seed(), first.cohort());
    assertThat(second.training().extra()).containsEntry("anabranch.reopens", "" + first.planId());
    assertThat(plane.announcement().opening()).isEmpty();
    assertThat(plane.output.orders(Order.Discard.class)).hasSize(4);

    upload(CLIENTS.subList(0, 3), "a");
    upload(List.of("dddd"), "a", "base.b");
    unmask(0, 1);

    assertThat(plane.reports())
        .singleElement()
        .satisfies(report -> {
          assertThat(report.round()).isEqualTo(1);
          assertThat(report.contributions()).hasSize(4);
          assertThat(report.ledger())
              .extracting("received", "folded", "expired")
              .containsExactly(10L, 6L, 4L);
        });
    assertThat(federation.versions()).containsExactly(1L, 1L, 0L);
  }

  /**
   * Round 2 was reopened for base.b after a round that trained a. Two clients have answered again.
   */
  private void restoreStoredState() throws IOException {
    List<Bytes> lines =
        Files.readAllLines(Path.of("src/test/resources/tensor-lists/coordinator.txt")).stream()
            .map(line -> Bytes.of(HexFormat.of().parseHex(line)))
            .toList();
    plane.restore(new ControlPlane.Snapshot(lines.get(0), new TreeMap<>(Map.of(0, lines.get(1)))));
    plane.coordinator().announceAgain();
    // The sites were upgraded too.
    CLIENTS.forEach(client ->
        plane.receive(
            new RecordHeader.CheckIn(
                new RecordId(Topic.CLIENTS, 0, 99, 0),
                new ClientCheckIn(
                    client,
                    UpdateBuilder.session(client),
                    ClientCheckIn.Status.READY,
                    plane.state().registry.get(client).samples(),
                    0,
                    " features=tensor-lists"))));
    offset = 100;
  }

  @Test
  void storedStateKeepsTheListsOfItsUpdates() throws IOException {
    restoreStoredState();

    upload(List.of("ccc", "dddd"), "base.b");
    unmask(0, 1);

    assertThat(plane.output.orders(Order.Step.class))
        .extracting(step -> step.untrained().edges())
        .containsExactly(List.of(0, 64), List.of(48, 61));
  }

  @Test
  void storedStateKeepsTheSegmentsOfTheLastRound() throws IOException {
    restoreStoredState();

    plane.passDeadline();
    plane.pass(Duration.ofSeconds(2));

    assertThat(named()).containsExactly(1);
  }

  @Test
  void dropoutCostsOneDeadlineOnly() {
    start(true);
    List<String> present = CLIENTS.subList(0, 3);
    present.forEach(client -> send(client, List.of("base.w")));
    plane.passDeadline();
    assertThat(named()).containsExactly(0);

    upload(present, "base.w");

    assertThat(plane.announcement().opening()).hasSize(3);
  }

  @Test
  void requestInAFailedRoundShapesTheNextOne() {
    start(true);
    send("a", List.of("base.w"));
    plane.passDeadline();
    plane.pass(Duration.ofSeconds(2));

    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.QUORUM_MISSED);
    assertThat(named()).containsExactly(0, 1, 2, 3);
  }

  @Test
  void roundIsReopenedThreeTimesAtMost() {
    start(true);
    for (String tensor : List.of("head", "a", "mean")) {
      CLIENTS.forEach(client -> send(client, List.of(tensor)));
    }
    assertThat(named()).containsExactly(0, 1, 2, 3);

    send("a", List.of("head"));

    assertThat(plane.output.rejected)
        .extracting(RejectedRecord::reason)
        .containsExactly("SEGMENTS_MISSING");
  }

  @Test
  void updateWithOtherSegmentsIsRejected() {
    start(true);

    send("a", List.of("a"), 1);
    send("bb", List.of("a"), 0, 1, 2, 3);
    send("ccc", List.of("base.w"), 1, 2, 3);
    plane.receive(header("dddd", UpdateBuilder.session("dddd"), null, 1, 2, 3));

    assertThat(plane.output.rejected)
        .extracting(RejectedRecord::reason)
        .containsExactly(
            "SEGMENTS_MISSING", "SEGMENT_NOT_IN_PLAN", "SEGMENTS_MISSING", "SEGMENTS_MISSING");
  }

  @Test
  void olderUnmaskingServerMayAnswerForAllSegments() {
    start(true);
    upload(CLIENTS, "a", "mean", "head");

    unmask(0, 1, 2, 3);

    assertThat(plane.output.orders(Order.Fold.class))
        .isNotEmpty()
        .noneMatch(fold -> fold.segment() == 0);
  }

  @Test
  void olderClientMakesEveryoneSendEverything() {
    start(false);

    assertThat(UploadTerms.mode(plane.plan())).contains(UploadTerms.Mode.ALL);
    assertThat(named()).containsExactly(0, 1, 2, 3);
  }
}
