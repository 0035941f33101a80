// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import static anabranch.udf.operator.RestoreGuardTest.refusal;
import static anabranch.udf.testkit.PolicyBuilder.policy;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.Topic;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.message.CommitProof;
import anabranch.udf.aggregation.optimizer.ServerOptimizer;
import anabranch.udf.choice.Choice;
import anabranch.udf.message.Order;
import anabranch.udf.message.PendingAnnouncement;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.type.MessageType;
import anabranch.udf.round.FederationPolicy;
import anabranch.udf.round.clipping.Clipping;
import anabranch.udf.round.trigger.RoundTrigger;
import anabranch.udf.testkit.Models;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.util.List;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.runtime.state.hashmap.HashMapStateBackend;
import org.apache.flink.streaming.util.KeyedOneInputStreamOperatorTestHarness;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A plug-in that fails ends the job with its name, and no checkpoint follows. */
@SuppressWarnings("try") // the close method of Flink's harness may throw InterruptedException
public class PluginFailuresTest {

  /** Cannot be serialized, like many exceptions of libraries. */
  private static final class Unusual extends RuntimeException {
    private static final long serialVersionUID = 1L;

    @SuppressWarnings({"serial", "unused"})
    private final Object handle = new Object();
  }

  /** Fails once two updates have arrived. */
  @Choice(name = "impatient", purpose = "")
  public record Impatient() implements RoundTrigger {
    @Override
    public boolean isDue(Progress progress) {
      if (progress.complete() == 2) {
        throw new Unusual();
      }
      return false;
    }
  }

  /** Fails when the round closes, which here happens at its deadline. */
  @Choice(name = "unlinked", purpose = "")
  public record Unlinked() implements Clipping {
    @Override
    public double limit(long weight, double usualPull) {
      if (Double.isFinite(usualPull) || weight > 1) {
        throw new NoClassDefFoundError("org/example/Library");
      }
      return Double.POSITIVE_INFINITY;
    }

    @Override
    public boolean isFixed() {
      return false;
    }
  }

  /** Throws nothing. */
  @Choice(name = "undefined", purpose = "")
  public record Undefined() implements ServerOptimizer {
    @Override
    public void step(double[] change, int count, float[][] own, int from, long step) {
      change[count - 1] = Double.NaN;
    }
  }

  private long offset;

  @Test
  void failureOnARecordNamesPluginAndRound() throws Exception {
    try (var harness = openRound(policy().trigger(new Impatient()).build())) {
      harness.processElement(update(harness, "a"), 0);

      assertThat(harness.extractOutputValues())
          .filteredOn(Order.Begin.class::isInstance)
          .extracting("round")
          .containsOnly(1L);
      assertThat(refusal(() -> harness.processElement(update(harness, "b"), 0)))
          .contains("the plug-in 'impatient' (class " + Impatient.class.getName(), "test-classes")
          .contains("failed in round 1", "Unusual", "PluginFailuresTest.java", "--plugin");
    }
  }

  @Test
  void failureInATimerPreventsTheNextCheckpoint() throws Exception {
    try (var harness = openRound(policy().cohort(3).quorum(2).clipping(new Unlinked()).build())) {
      harness.processElement(update(harness, "a"), 0);
      harness.processElement(update(harness, "b"), 0);
      long deadline = harness.getProcessingTime() + PolicyBuilder.DEADLINE.toMillis();

      assertThat(refusal(() -> harness.setProcessingTime(2 * deadline)))
          .contains("'unlinked'", "round 1", "NoClassDefFoundError: org/example/Library");
      assertThatThrownBy(() -> harness.prepareSnapshotPreBarrier(2))
          .hasMessageContaining("the coordinator has failed");
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void nanFromAnOptimizerIsNotPublished(boolean withDownlink) throws Exception {
    try (LoadedSegment segment = new LoadedSegment()) {
      segment.begin(
          Reference.DELTA,
          withDownlink ? EncodingSettings.DENSE_F32 : null,
          new Undefined(),
          LoadedSegment.Q);
      segment.payload(1, 0.5f, 0.25f);
      segment.fold(1, 1);

      assertThat(refusal(() -> segment.closeRound(1, 1)))
          .contains("'undefined'", "invalid result", "would become NaN");
      assertThat(segment.stage.published).isEmpty();
    }
  }

  @Test
  void otherFailuresAreLeftToTheRestartStrategy() {
    FederationPolicy withPlugin = policy().trigger(new Impatient()).build();

    assertThatCode(
            () -> {
              PluginFailures.failIfPlugin(new IllegalStateException("lease lost"), "", withPlugin);
              PluginFailures.failIfPlugin(new NullPointerException(), "", policy().build());
            })
        .doesNotThrowAnyException();
  }

  private KeyedOneInputStreamOperatorTestHarness<Integer, RecordHeader, Order> openRound(
      FederationPolicy policy) throws Exception {
    CoordinateFunction function =
        new CoordinateFunction(Models.MANIFEST, policy, new Heads(Models.initial(), false), -1);
    var harness =
        new KeyedOneInputStreamOperatorTestHarness<Integer, RecordHeader, Order>(
            new CoordinateOperator(function), header -> 0, Types.INT, 1, 1, 0);
    Harnesses.open(harness, MessageType.ORDER, new HashMapStateBackend(), null);
    harness.setProcessingTime(System.currentTimeMillis());
    for (String client : List.of("a", "b", "c").subList(0, policy.cohort().size())) {
      RecordId id = new RecordId(Topic.CLIENTS, 0, offset++, 0);
      harness.processElement(new RecordHeader.CheckIn(id, UpdateBuilder.checkIn(client, 10)), 0);
    }
    for (int segment = 0; segment < Models.MANIFEST.segments().size(); segment++) {
      harness.processElement(Models.loaded(segment, 0, offset++), 0);
    }
    // The job reads the announcements back before a deadline counts.
    harness.snapshot(1, 1);
    harness.notifyOfCompletedCheckpoint(1);
    for (PendingAnnouncement draft : Harnesses.side(harness, CoordinateFunction.DRAFTS)) {
      CommitProof proof = new CommitProof(draft.announcement().sequence(), 1, true);
      harness.processElement(
          new RecordHeader.Committed(new RecordId(Topic.CONTROL, 0, offset++, 0), proof), 0);
    }
    return harness;
  }

  private RecordHeader update(
      KeyedOneInputStreamOperatorTestHarness<Integer, RecordHeader, Order> harness, String client) {
    List<PendingAnnouncement> drafts = Harnesses.side(harness, CoordinateFunction.DRAFTS);
    return UpdateBuilder.answer(client, drafts.get(drafts.size() - 1).announcement().plan())
        .header(offset++);
  }
}
