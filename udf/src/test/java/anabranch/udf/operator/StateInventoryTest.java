// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import static anabranch.udf.operator.RestoreGuardTest.isFatal;
import static anabranch.udf.operator.RestoreGuardTest.refusal;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Topic;
import anabranch.protocol.avro.Records;
import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.type.MessageType;
import anabranch.udf.payload.PayloadsOnHeap;
import anabranch.udf.payload.SegmentPayload;
import anabranch.udf.testkit.Models;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import java.util.function.Supplier;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.runtime.checkpoint.OperatorSubtaskState;
import org.apache.flink.runtime.state.KeyGroupRangeAssignment;
import org.apache.flink.runtime.state.KeyGroupsStateHandle;
import org.apache.flink.runtime.state.StateBackend;
import org.apache.flink.runtime.state.hashmap.HashMapStateBackend;
import org.apache.flink.runtime.state.memory.ByteStreamStateHandle;
import org.apache.flink.state.rocksdb.EmbeddedRocksDBStateBackend;
import org.apache.flink.streaming.util.AbstractStreamOperatorTestHarness;
import org.apache.flink.streaming.util.KeyedOneInputStreamOperatorTestHarness;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Damaged keys and timers are refused, and intact ones never are. */
@SuppressWarnings("try") // the close method of Flink's harness may throw InterruptedException
class StateInventoryTest {

  private static final int SEGMENTS = Models.MANIFEST.segments().size();
  private static final SegmentPlacement PLACEMENT = new SegmentPlacement(SEGMENTS);
  private static final long NOW = 1_700_000_000_000L;

  private final PayloadsOnHeap log = new PayloadsOnHeap();
  private Supplier<StateBackend> backend = HashMapStateBackend::new;

  @Test
  void damageAnywhereInKeyedStateIsRefusedOrHarmless() throws Exception {
    OperatorSubtaskState state = waitingSegments();
    List<String> intact = finish(state, 1, 0);
    byte[] bytes = keyedBytes(state);
    SplittableRandom random = new SplittableRandom(34);
    int refused = 0;

    for (int trial = 0; trial < 400; trial++) {
      int position = random.nextInt(bytes.length);
      byte change = (byte) (1 << random.nextInt(Byte.SIZE));
      bytes[position] ^= change;
      try {
        assertThat(finish(state, 1, 0)).as("byte %d", position).isEqualTo(intact);
      } catch (Exception e) {
        if (!isFatal(e)) {
          throw new AssertionError("byte %d would restart the job".formatted(position), e);
        }
        refused++;
      }
      bytes[position] ^= change;
    }

    assertThat(intact).hasSize(SEGMENTS);
    assertThat(refused).isGreaterThan(200);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void intactStateOpensAfterRescaling(boolean rocksDb) throws Exception {
    backend = rocksDb ? EmbeddedRocksDBStateBackend::new : HashMapStateBackend::new;
    OperatorSubtaskState state = waitingSegments();
    List<OperatorSubtaskState> halves = new ArrayList<>();
    for (int subtask = 0; subtask < 2; subtask++) {
      try (var harness = aggregator(repartition(state, 1, 2, subtask), 2, subtask)) {
        halves.add(harness.snapshot(2, 2));
      }
    }
    OperatorSubtaskState both =
        AbstractStreamOperatorTestHarness.repackageState(halves.get(0), halves.get(1));

    List<String> published = new ArrayList<>();
    for (int subtask = 0; subtask < 3; subtask++) {
      published.addAll(finish(repartition(both, 2, 3, subtask), 3, subtask));
    }

    assertThat(published).hasSize(SEGMENTS).hasSameElementsAs(finish(state, 1, 0));
  }

  @Test
  void everyDamagedByteOfATimerIsRefused() throws Exception {
    OperatorSubtaskState state;
    try (var harness = coordinator(null)) {
      harness.setProcessingTime(NOW);
      RecordId id = new RecordId(Topic.CLIENTS, 0, 0, 0);
      harness.processElement(new RecordHeader.CheckIn(id, UpdateBuilder.checkIn("a", 10)), 0);
      state = harness.snapshot(1, 1);
    }
    byte[] bytes = keyedBytes(state);
    // A timer is its time with the sign bit flipped, and then its key.
    byte[] prefix = ByteBuffer.allocate(Long.BYTES).putLong(NOW ^ Long.MIN_VALUE).array();
    int timer = 0;
    while (!Arrays.equals(bytes, timer, timer + 5, prefix, 0, 5)) {
      timer++;
    }

    for (int position = timer; position < timer + Long.BYTES + Integer.BYTES; position++) {
      bytes[position] ^= 4;
      assertThat(refusal(() -> coordinator(state).close())).contains("is damaged", "'timers'");
      bytes[position] ^= 4;
    }
    coordinator(state).close();
  }

  /** Every segment is loaded, and has an order that waits for an earlier one. */
  private OperatorSubtaskState waitingSegments() throws Exception {
    try (var harness = aggregator(null, 1, 0)) {
      for (int segment = 0; segment < SEGMENTS; segment++) {
        SegmentPayload initial = Models.payload(segment, 0, segment);
        log.remember(initial.id(), initial.size(), List.of(initial.update()));
        harness.processElement(new Order.Load(segment, 0, initial.id(), 0), 0);
        RecordId later = Models.payload(segment, 0, 100 + segment).id();
        harness.processElement(new Order.Publish(segment, 1, 1, 1, 0, true, 99), 0);
        harness.processElement(new Order.Load(segment, 2, later, 0), 0);
      }
      return harness.snapshot(1, 1);
    }
  }

  /** Restores a subtask, delivers what its orders wait for, and returns what it publishes. */
  private List<String> finish(OperatorSubtaskState state, int parallelism, int subtask)
      throws Exception {
    PayloadsOnHeap payloads = new PayloadsOnHeap();
    for (int segment = 0; segment < SEGMENTS; segment++) {
      SegmentPayload later = Models.payload(segment, 0, 100 + segment);
      payloads.remember(later.id(), later.size(), List.of(later.update()));
    }
    try (var harness = aggregator(state, parallelism, subtask, payloads)) {
      for (int segment = 0; segment < SEGMENTS; segment++) {
        int owner =
            KeyGroupRangeAssignment.assignKeyToParallelOperator(
                PLACEMENT.key(segment), SegmentPlacement.KEY_GROUPS, parallelism);
        if (owner == subtask) {
          harness.processElement(new Order.Publish(segment, 3, 2, 2, 1, true, 99), 0);
        }
      }
      return harness.extractOutputValues().stream()
          .map(output -> Records.decodeModelSegment(output.value()))
          .map(segment -> segment.segment() + ": " + segment.values().toHex())
          .toList();
    }
  }

  private static OperatorSubtaskState repartition(
      OperatorSubtaskState state, int before, int after, int subtask) {
    return AbstractStreamOperatorTestHarness.repartitionOperatorState(
        state, SegmentPlacement.KEY_GROUPS, before, after, subtask);
  }

  private KeyedOneInputStreamOperatorTestHarness<Integer, Order, OutputRecord> aggregator(
      OperatorSubtaskState state, int parallelism, int subtask) throws Exception {
    return aggregator(state, parallelism, subtask, log);
  }

  private KeyedOneInputStreamOperatorTestHarness<Integer, Order, OutputRecord> aggregator(
      OperatorSubtaskState state, int parallelism, int subtask, PayloadsOnHeap payloads)
      throws Exception {
    var harness =
        new KeyedOneInputStreamOperatorTestHarness<Integer, Order, OutputRecord>(
            RestoreGuard.of(
                new AggregateOperatorFactory(
                    Models.MANIFEST, 4, 1, true, 12, PLACEMENT, () -> payloads)),
            order -> PLACEMENT.key(order.segment()),
            Types.INT,
            SegmentPlacement.KEY_GROUPS,
            parallelism,
            subtask);
    Harnesses.open(harness, MessageType.PUBLICATION, backend.get(), state);
    return harness;
  }

  private static KeyedOneInputStreamOperatorTestHarness<Integer, RecordHeader, Order> coordinator(
      OperatorSubtaskState state) throws Exception {
    CoordinateFunction function =
        new CoordinateFunction(
            Models.MANIFEST,
            PolicyBuilder.policy().build(),
            new Heads(Models.initial(), false),
            -1);
    var harness =
        new KeyedOneInputStreamOperatorTestHarness<Integer, RecordHeader, Order>(
            RestoreGuard.of(function), header -> 0, Types.INT, 1, 1, 0);
    Harnesses.open(harness, MessageType.ORDER, new HashMapStateBackend(), state);
    return harness;
  }

  private static byte[] keyedBytes(OperatorSubtaskState state) {
    KeyGroupsStateHandle keyed =
        (KeyGroupsStateHandle) state.getManagedKeyedState().iterator().next();
    return ((ByteStreamStateHandle) keyed.getDelegateStateHandle()).getData();
  }
}
