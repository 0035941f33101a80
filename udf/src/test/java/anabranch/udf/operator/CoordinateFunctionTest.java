// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import static anabranch.udf.testkit.PolicyBuilder.policy;
import static anabranch.udf.testkit.UpdateBuilder.answer;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.Topic;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.CommitProof;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RejectedRecord;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.model.Digest;
import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.PendingAnnouncement;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.round.FederationPolicy;
import anabranch.udf.round.trigger.FedBuff;
import anabranch.udf.testkit.Models;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.time.Duration;
import java.util.List;
import org.apache.flink.runtime.checkpoint.OperatorSubtaskState;
import org.apache.flink.runtime.execution.SuppressRestartsException;
import org.apache.flink.streaming.util.KeyedOneInputStreamOperatorTestHarness;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class CoordinateFunctionTest {

  private static final long DEADLINE = PolicyBuilder.DEADLINE.toMillis();

  /** More than the tests take on the machine's clock, which some steps read. */
  private static final long SLACK = 20_000;

  private final FederationPolicy policy = policy().build();
  private final long start = System.currentTimeMillis();
  private KeyedOneInputStreamOperatorTestHarness<Integer, RecordHeader, Order> harness;
  private long offset;

  @BeforeEach
  void openPlan() throws Exception {
    harness = Harnesses.coordinate(policy, heads(false, Models.initial()), null, start);
    load();
  }

  private void load() throws Exception {
    for (int segment = 0; segment < 5; segment++) {
      send(Models.loaded(segment, 0, offset++));
    }
    checkIn("a");
    checkIn("b");
  }

  @AfterEach
  void close() throws Exception {
    harness.close();
  }

  @Test
  void decisionsGoToTheirOutputs() throws Exception {
    Plan plan = plan();
    send(answer("a", plan).header(offset++));
    send(answer("nobody", plan).header(77));

    assertThat(harness.extractOutputValues())
        .filteredOn(order -> order instanceof Order.Fold)
        .hasSize(5);
    OutputRecord record = Harnesses.side(harness, CoordinateFunction.REJECTED).get(0);
    RejectedRecord rejected = JsonRecords.decodeRejectedRecord(record.value());
    assertThat(record.topic()).isEqualTo(Topic.REJECTED);
    assertThat(rejected.reason()).isEqualTo("UNKNOWN_CLIENT");
    assertThat(rejected.recordOffset()).isEqualTo(77);
  }

  @Test
  void manifestIsNamedByTheDigestThatTheTopicGivesIt() throws Exception {
    // Another schema than today's makes other bytes of the same manifest.
    Digest older = Digest.ofContent(new byte[] {1}, 0, 1);
    Announcement head = Models.initial();
    harness.close();
    harness =
        Harnesses.coordinate(
            policy,
            heads(
                false,
                new Announcement(
                    head.federation(),
                    head.incarnation(),
                    head.sequence(),
                    head.modelVersion(),
                    older,
                    head.blocks(),
                    head.state(),
                    head.stateReason(),
                    null,
                    null)),
            null,
            start);
    for (int segment = 0; segment < 5; segment++) {
      send(Models.loaded(segment, 0, offset++));
    }
    checkIn("a");
    checkIn("b");

    assertThat(Harnesses.side(harness, CoordinateFunction.DRAFTS))
        .extracting(draft -> draft.announcement().manifest())
        .containsExactly(older);
  }

  @Test
  void roundCannotEndBeforeItsPlanCanBeRead() throws Exception {
    completeCheckpoint(1);
    harness.setProcessingTime(start + 4_000);

    assertThat(reports()).isZero();
  }

  @Test
  void deadlineCountsFromWhenThePlanCouldBeRead() throws Exception {
    harness.setProcessingTime(start + 4_000);
    announcementsCameBack();

    harness.setProcessingTime(start + 4_000 + DEADLINE - 1);
    assertThat(reports()).isZero();
    harness.setProcessingTime(start + 4_000 + DEADLINE);

    assertThat(reports()).isEqualTo(1);
  }

  /** What Flink tells of a checkpoint comes without an element: there, no output is possible. */
  @Test
  void updatesThatWaitedForThePlanEndItsRoundOnceItCanBeRead() throws Exception {
    harness.close();
    FederationPolicy buffered =
        policy().cohort(2).quorum(1).minAvailable(2).trigger(new FedBuff(1, 64)).build();
    harness = Harnesses.coordinate(buffered, heads(false, Models.initial()), null, start);
    load();
    announcementsCameBack();
    Plan first = plan();
    send(answer("a", first).header(offset++));
    send(answer("b", first).header(offset++));
    assertThat(reports()).isEqualTo(1);

    completeCheckpoint(1);
    assertThat(reports()).isEqualTo(1);
    announcementsCameBack();

    assertThat(reports()).isEqualTo(2);
  }

  /** Timers that were due in the outage fire at once, before a single update has been read. */
  @Test
  void timerFromBeforeAnOutageDoesNotCloseTheRound() throws Exception {
    announcementsCameBack();
    OperatorSubtaskState snapshot = harness.snapshot(2, 2);
    Plan plan = plan();
    long restored = start + Duration.ofHours(1).toMillis();

    restore(heads(false, Models.initial()), snapshot, restored);
    assertThat(harness.numProcessingTimeTimers()).isPositive();
    assertThat(reports()).isZero();
    harness.setProcessingTime(restored + DEADLINE - SLACK);
    assertThat(reports()).isZero();
    send(answer("a", plan).header(offset++));
    send(answer("b", plan).header(offset++));

    assertThat(reports()).isEqualTo(1);
    assertThat(lastDraft().report().outcome()).isEqualTo(RoundOutcome.COMPLETED);
  }

  @Test
  void roundEndsAfterTheOutageWhenItsDeadlineHasPassed() throws Exception {
    OperatorSubtaskState snapshot = harness.snapshot(1, 1);
    long restored = start + Duration.ofHours(1).toMillis();

    restore(heads(false, Models.initial()), snapshot, restored);
    harness.setProcessingTime(restored + 2 * DEADLINE + SLACK);

    assertThat(lastDraft().report().outcome()).isEqualTo(RoundOutcome.QUORUM_MISSED);
  }

  /** Shorter than the deadline, so no timer of the round is due yet. */
  @Test
  void deadlineCountsFromTheRestoreThoughNobodySends() throws Exception {
    OperatorSubtaskState snapshot = harness.snapshot(1, 1);
    long restored = start + DEADLINE * 2 / 3;

    restore(heads(false, Models.initial()), snapshot, restored);
    completeCheckpoint(2);
    harness.setProcessingTime(restored + 1);
    harness.setProcessingTime(start + DEADLINE + 1);
    harness.setProcessingTime(restored + DEADLINE + 1);

    assertThat(reports()).isEqualTo(1);
  }

  @Test
  void announcementOfWhichNoProofComesIsRepeatedThoughNobodySends() throws Exception {
    OperatorSubtaskState snapshot = harness.snapshot(1, 1);
    Announcement before = lastDraft().announcement();

    restore(heads(false, Models.initial()), snapshot, start);
    harness.setProcessingTime(start + SLACK);
    completeCheckpoint(2);
    harness.setProcessingTime(start + DEADLINE / 2);

    assertThat(lastDraft().announcement().sequence()).isEqualTo(before.sequence() + 1);
    assertThat(lastDraft().announcement().plan()).isEqualTo(before.plan()).isNotNull();
  }

  @Test
  void ordersGoOnWithTheirNumbersAfterARestore() throws Exception {
    send(answer("a", plan()).header(offset++));
    Plan plan = plan();
    OperatorSubtaskState snapshot = harness.snapshot(1, 1);

    restore(heads(false, Models.initial()), snapshot, start);
    send(answer("b", plan).header(offset++));

    assertThat(harness.extractOutputValues())
        .filteredOn(order -> order.segment() == 2)
        .extracting(Order::number)
        .as("0 was the load, 1 the round's begin, 2 the fold before the snapshot")
        .containsExactly(3L, 4L, 5L, 6L);
  }

  @Test
  void stateBehindTheTopicIsRefused() throws Exception {
    OperatorSubtaskState snapshot = harness.snapshot(1, 1);

    assertThatThrownBy(() -> restore(heads(false, Models.announced(0, 9, 4)), snapshot, start))
        .hasRootCauseInstanceOf(IllegalStateException.class)
        .rootCause()
        .hasMessageContaining(
            "it has announcement 1 (model version 0, incarnation 1), test has 9 (model version 4,")
        .hasMessageContaining("--rewind");
    assertThatThrownBy(() -> restore(heads(false, Models.announced(0, 9, 4)), snapshot, start))
        .satisfies(e -> assertThat(e).isInstanceOf(SuppressRestartsException.class));
  }

  /** Whoever is in the group of jobs: on a broker without access rights that can be anybody. */
  @Test
  void runningJobEndsForGoodOnlyIfAnotherHasGoneOnFromItsState() throws Exception {
    OperatorSubtaskState snapshot = harness.snapshot(1, 1);
    Heads held = heads(false, Models.initial()).takenByAnother();
    Heads goneOn = heads(false, Models.announced(1, 9, 4)).takenByAnother();

    assertThatThrownBy(() -> restore(held, snapshot, start))
        .isInstanceOf(FederationTakenException.class);
    assertThatThrownBy(() -> restore(goneOn, snapshot, start))
        .isInstanceOf(SuppressRestartsException.class)
        .hasStackTraceContaining("the state is older than the topic");
    assertThatThrownBy(() -> restore(held, null, start))
        .as("a second job, submitted at the same time")
        .isInstanceOf(SuppressRestartsException.class);
  }

  /** A job that began without state after the snapshot may not have announced more than it knew. */
  @Test
  void stateOfAnEarlierIncarnationIsRefused() throws Exception {
    OperatorSubtaskState snapshot = harness.snapshot(1, 1);

    assertThatThrownBy(() -> restore(heads(false, Models.announced(2, 1, 0)), snapshot, start))
        .hasStackTraceContaining("--rewind");
  }

  @Test
  void rewindPublishesTheOldModelAsTheNewestVersion() throws Exception {
    OperatorSubtaskState snapshot = harness.snapshot(1, 1);

    restore(heads(true, Models.announced(0, 9, 4)), snapshot, start);
    checkIn("a");

    assertThat(harness.extractOutputValues())
        .filteredOn(order -> order instanceof Order.Publish)
        .hasSize(5)
        .allSatisfy(order -> assertThat(((Order.Publish) order).version()).isGreaterThan(4));
    Announcement announcement = lastDraft().announcement();
    assertThat(announcement.incarnation()).isEqualTo(1);
    assertThat(announcement.plan().round()).isGreaterThan(1);
  }

  @Test
  void rewindToBeforeAModelWasLoadedIsRefused() throws Exception {
    harness.close();
    harness = Harnesses.coordinate(policy, heads(false, Models.initial()), null, start);
    send(Models.loaded(0, 0, 1));
    OperatorSubtaskState snapshot = harness.snapshot(1, 1);
    restore(heads(true, Models.announced(0, 9, 4)), snapshot, start);

    assertThatThrownBy(() -> send(Models.loaded(1, 0, 2)))
        .hasStackTraceContaining("there is nothing to rewind to");
  }

  @Test
  void modelThatIsNotThereStopsTheJobForGood() throws Exception {
    harness.close();
    harness = Harnesses.coordinate(policy, heads(false, Models.initial()), null, start);
    send(Models.loaded(0, 0, 1));

    assertThatThrownBy(() -> harness.setProcessingTime(start + 2 * 60_000 + SLACK))
        .hasStackTraceContaining("1 of 5 segments of version [0, 0, 0] found");
  }

  @Test
  void startThatWouldLoseRoundsStopsTheJobForGood() throws Exception {
    harness.close();
    harness = Harnesses.coordinate(policy, heads(false, Models.announced(0, 9, 4)), null, start);
    for (int segment = 0; segment < Models.MANIFEST.segments().size(); segment++) {
      send(Models.loaded(segment, 1, segment));
    }

    assertThatThrownBy(() -> harness.setProcessingTime(start + 2 * 60_000 + SLACK))
        .hasStackTraceContaining(SuppressRestartsException.class.getName())
        .hasStackTraceContaining("--allow-lost-rounds");
  }

  private void restore(Heads heads, OperatorSubtaskState snapshot, long now) throws Exception {
    harness.close();
    harness = Harnesses.coordinate(policy, heads, snapshot, now);
  }

  private static Heads heads(boolean rewind, Announcement newest) {
    return new Heads(newest, rewind);
  }

  private void send(RecordHeader header) throws Exception {
    harness.processElement(header, 0);
  }

  private void checkIn(String client) throws Exception {
    send(
        new RecordHeader.CheckIn(
            new RecordId(Topic.CLIENTS, 0, offset++, 0), UpdateBuilder.checkIn(client, 10)));
  }

  private void completeCheckpoint(long checkpoint) throws Exception {
    harness.snapshot(checkpoint, checkpoint);
    harness.notifyOfCompletedCheckpoint(checkpoint);
  }

  /** The job reads what was in the transactions of all its announcements. */
  private void announcementsCameBack() throws Exception {
    for (PendingAnnouncement draft :
        List.copyOf(Harnesses.side(harness, CoordinateFunction.DRAFTS))) {
      CommitProof proof = new CommitProof(draft.announcement().sequence(), 1, true);
      send(new RecordHeader.Committed(new RecordId(Topic.CONTROL, 0, offset++, 0), proof));
    }
  }

  private Plan plan() {
    return lastDraft().announcement().plan();
  }

  private PendingAnnouncement lastDraft() {
    List<PendingAnnouncement> drafts = Harnesses.side(harness, CoordinateFunction.DRAFTS);
    return drafts.get(drafts.size() - 1);
  }

  private long reports() {
    return Harnesses.side(harness, CoordinateFunction.DRAFTS).stream()
        .filter(draft -> draft.report() != null)
        .count();
  }
}
