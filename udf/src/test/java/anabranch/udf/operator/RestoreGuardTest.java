// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import anabranch.protocol.Bytes;
import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.type.MessageSerializer;
import anabranch.udf.message.type.MessageType;
import anabranch.udf.message.type.SumsSerializer;
import anabranch.udf.payload.PayloadsOnHeap;
import anabranch.udf.payload.SegmentPayload;
import anabranch.udf.state.Places;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.Models;
import anabranch.udf.testkit.PolicyBuilder;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.function.Supplier;
import org.apache.flink.api.common.functions.RuntimeContext;
import org.apache.flink.api.common.state.ListStateDescriptor;
import org.apache.flink.api.common.state.MapState;
import org.apache.flink.api.common.state.MapStateDescriptor;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.common.typeutils.TypeSerializer;
import org.apache.flink.api.common.typeutils.base.IntSerializer;
import org.apache.flink.api.common.typeutils.base.array.BytePrimitiveArraySerializer;
import org.apache.flink.core.fs.FSDataInputStream;
import org.apache.flink.core.memory.DataInputDeserializer;
import org.apache.flink.core.memory.DataOutputSerializer;
import org.apache.flink.runtime.checkpoint.OperatorSubtaskState;
import org.apache.flink.runtime.execution.SuppressRestartsException;
import org.apache.flink.runtime.state.KeyGroupsStateHandle;
import org.apache.flink.runtime.state.StateBackend;
import org.apache.flink.runtime.state.StreamStateHandle;
import org.apache.flink.runtime.state.filesystem.FileStateHandle;
import org.apache.flink.runtime.state.hashmap.HashMapStateBackend;
import org.apache.flink.runtime.state.memory.ByteStreamStateHandle;
import org.apache.flink.runtime.throwable.ThrowableClassifier;
import org.apache.flink.runtime.throwable.ThrowableType;
import org.apache.flink.state.rocksdb.EmbeddedRocksDBStateBackend;
import org.apache.flink.streaming.api.operators.StreamMap;
import org.apache.flink.streaming.util.KeyedOneInputStreamOperatorTestHarness;
import org.apache.flink.util.ExceptionUtils;
import org.apache.flink.util.SerializedThrowable;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** State that can never be read ends the job with one explanation; other failures restart it. */
@SuppressWarnings("try") // the close method of Flink's harness may throw InterruptedException
class RestoreGuardTest {

  private static final int SEGMENT = 4;
  private static final SegmentPlacement PLACEMENT =
      new SegmentPlacement(Models.MANIFEST.segments().size());

  @Test
  void everyChangedByteOfAValueIsDetected() throws IOException {
    TypeSerializer<float[]> serializer = FlinkPlaces.checked(float[].class);
    DataOutputSerializer out = new DataOutputSerializer(16);
    serializer.serialize(new float[] {1, -2.5f, 3e-9f}, out);
    byte[] stored = out.getCopyOfBuffer();

    assertThat(serializer.deserialize(new DataInputDeserializer(stored)))
        .containsExactly(1, -2.5f, 3e-9f);
    for (int bit = 0; bit < 8 * stored.length; bit++) {
      byte[] damaged = stored.clone();
      damaged[bit / 8] ^= (byte) (1 << bit % 8);
      assertThatThrownBy(() -> serializer.deserialize(new DataInputDeserializer(damaged)))
          .isInstanceOfAny(IOException.class, NullPointerException.class);
    }
  }

  @Test
  void changedWeightIsRefusedAndTheIntactStateOpens() throws Exception {
    OperatorSubtaskState state = loadedSegment();
    byte[] bytes = keyedBytes(state).getData();
    int weight = indexOf(bytes, Models.bytes(new float[] {4, 4.125f}));

    bytes[weight] ^= 1;
    assertThat(refusal(() -> aggregator(state).close()))
        .contains("is damaged or incomplete", "does not match its checksum", "start without state");

    bytes[weight] ^= 1;
    aggregator(state).close();
  }

  @Test
  void truncatedStateIsRefusedAtAnyLength() throws Exception {
    OperatorSubtaskState state = loadedSegment();
    byte[] bytes = keyedBytes(state).getData();
    for (int length = 0; length < bytes.length; length += bytes.length / 11) {
      OperatorSubtaskState cut =
          withKeyed(state, new ByteStreamStateHandle("cut", Arrays.copyOf(bytes, length)));

      assertThat(refusal(() -> aggregator(cut).close())).contains("is damaged or incomplete");
    }
  }

  @Test
  void missingFileIsRefused(@TempDir Path directory) throws Exception {
    OperatorSubtaskState state =
        withKeyed(
            loadedSegment(),
            new FileStateHandle(
                new org.apache.flink.core.fs.Path(directory.resolve("gone").toUri()), 100));

    assertThat(refusal(() -> aggregator(state).close())).contains("cannot be opened", "gone");
  }

  @Test
  void unreachableStorageIsLeftToTheRestartStrategy() throws Exception {
    OperatorSubtaskState state =
        withKeyed(
            loadedSegment(),
            new ByteStreamStateHandle("remote", new byte[1]) {
              private static final long serialVersionUID = 1L;

              @Override
              public FSDataInputStream openInputStream() throws IOException {
                throw new SocketTimeoutException("the object store does not answer");
              }
            });

    assertThatThrownBy(() -> aggregator(state))
        .hasRootCauseInstanceOf(SocketTimeoutException.class)
        .satisfies(failure -> assertThat(isFatal(failure)).isFalse());
  }

  @Test
  void newerRecordIsReportedAsNewer() throws Exception {
    OperatorSubtaskState state = loadedSegment();
    byte[] bytes = keyedBytes(state).getData();
    // SegmentProgress: two components, of which the first is the number of the next order.
    bytes[indexOf(bytes, new byte[] {2, 0, 0, 0, 0, 0, 0, 0, 1, 1})] = 3;

    assertThat(refusal(() -> aggregator(state).close()))
        .startsWith("the checkpoint or savepoint was written by a newer release")
        .contains("SegmentProgress");
  }

  @Test
  void newerCoordinatorStateIsReportedAsNewer() throws Exception {
    OperatorSubtaskState state = coordinatorState(ByteBuffer.allocate(64).putInt(99).array(), null);

    assertThat(refusal(() -> coordinator(state)))
        .startsWith("the checkpoint or savepoint was written by a newer release")
        .contains("99");
  }

  @Test
  void coordinatorStateBeforeTheBaselineNamesTheMigration() throws Exception {
    OperatorSubtaskState state = coordinatorState(ByteBuffer.allocate(64).putInt(3).array(), null);

    assertThat(refusal(() -> coordinator(state))).contains("7e029bc", "anabranch migrate");
  }

  @Test
  void truncatedCoordinatorStateIsReportedAsDamaged() throws Exception {
    OperatorSubtaskState state = coordinatorState(Arrays.copyOf(freshCoordinator(), 60), null);

    assertThat(refusal(() -> coordinator(state)))
        .startsWith("the checkpoint or savepoint is damaged");
  }

  @Test
  void clientRegistryIsRefusedBeforeTheFirstRecord() throws Exception {
    OperatorSubtaskState newer = coordinatorState(freshCoordinator(), new byte[] {99});
    OperatorSubtaskState truncated = coordinatorState(freshCoordinator(), new byte[] {1, 0});

    assertThat(refusal(() -> coordinator(newer)))
        .startsWith("the checkpoint or savepoint was written by a newer release");
    assertThat(refusal(() -> coordinator(truncated)))
        .startsWith("the checkpoint or savepoint is damaged");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void stateWithoutChecksumsIsMigrated(boolean rocksDb) throws Exception {
    Supplier<StateBackend> backend =
        rocksDb ? EmbeddedRocksDBStateBackend::new : HashMapStateBackend::new;
    OperatorSubtaskState state;
    try (var earlier = bare(backend.get(), null)) {
      RuntimeContext context = earlier.getOperator().getRuntimeContext();
      context
          .getState(new ValueStateDescriptor<>("sums", SumsSerializer.INSTANCE))
          .update(new long[][] {{1, -2}, {3, Long.MIN_VALUE}});
      clientsWithoutChecksums(context).put(7, Bytes.of(new byte[] {5, 6}));
      state = earlier.snapshot(1, 1);
    }
    // The second restore reads what the first has migrated.
    for (int restore = 0; restore < 2; restore++) {
      try (var later = bare(backend.get(), state)) {
        Places places = new FlinkPlaces(later.getOperator().getRuntimeContext());

        assertThat(places.value("sums", long[][].class).get())
            .isDeepEqualTo(new long[][] {{1, -2}, {3, Long.MIN_VALUE}});
        assertThat(places.entries("clients", Integer.class, Bytes.class).values())
            .containsExactly(Bytes.of(new byte[] {5, 6}));
        state = later.snapshot(2, 2);
      }
    }
  }

  static boolean isFatal(Throwable failure) {
    return ThrowableClassifier.findThrowableOfThrowableType(
            failure, ThrowableType.NonRecoverableError)
        .isPresent();
  }

  /** The explanation of a failure for which Flink does not restart the job. */
  static String refusal(ThrowingCallable action) {
    Throwable failure = catchThrowable(action);
    assertThat(failure).isNotNull();
    // The JobManager decides on the serialized failure.
    Throwable received =
        new SerializedThrowable(failure).deserializeError(RestoreGuardTest.class.getClassLoader());
    if (!isFatal(received)) {
      throw new AssertionError("Flink would restart the job", failure);
    }
    return ExceptionUtils.findThrowable(received, SuppressRestartsException.class)
        .orElseThrow()
        .getCause()
        .getMessage();
  }

  private static OperatorSubtaskState loadedSegment() throws Exception {
    PayloadsOnHeap log = new PayloadsOnHeap();
    SegmentPayload initial = Models.payload(SEGMENT, 0, 0);
    log.remember(initial.id(), initial.size(), List.of(initial.update()));
    try (var harness = aggregator(null, log)) {
      harness.processElement(new Order.Load(SEGMENT, 0, initial.id(), 0), 0);
      return harness.snapshot(1, 1);
    }
  }

  private static AutoCloseable aggregator(OperatorSubtaskState state) throws Exception {
    return aggregator(state, new PayloadsOnHeap());
  }

  private static KeyedOneInputStreamOperatorTestHarness<Integer, Order, OutputRecord> aggregator(
      OperatorSubtaskState state, PayloadsOnHeap log) throws Exception {
    AggregateOperatorFactory factory =
        new AggregateOperatorFactory(Models.MANIFEST, 4, 1, true, 12, PLACEMENT, () -> log);
    var harness =
        new KeyedOneInputStreamOperatorTestHarness<Integer, Order, OutputRecord>(
            state == null ? factory : RestoreGuard.of(factory),
            order -> PLACEMENT.key(order.segment()),
            Types.INT,
            SegmentPlacement.KEY_GROUPS,
            1,
            0);
    Harnesses.open(harness, MessageType.PUBLICATION, new HashMapStateBackend(), state);
    return harness;
  }

  private static void coordinator(OperatorSubtaskState state) throws Exception {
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
  }

  private static byte[] freshCoordinator() throws IOException {
    return ControlPlane.fresh(
            Models.MANIFEST, PolicyBuilder.policy().build(), List.of(Models.initial()))
        .coordinator()
        .state()
        .write(0);
  }

  /** The coordinator's state with these bytes, stored without checksums as 42278f1d did. */
  private static OperatorSubtaskState coordinatorState(byte[] state, byte[] clients)
      throws Exception {
    try (var harness = bare(new HashMapStateBackend(), null)) {
      harness
          .getOperator()
          .getOperatorStateBackend()
          .getListState(
              new ListStateDescriptor<>("coordinator", BytePrimitiveArraySerializer.INSTANCE))
          .add(state);
      if (clients != null) {
        clientsWithoutChecksums(harness.getOperator().getRuntimeContext())
            .put(0, Bytes.of(clients));
      }
      return harness.snapshot(1, 1);
    }
  }

  private static MapState<Integer, Bytes> clientsWithoutChecksums(RuntimeContext context) {
    return context.getMapState(
        new MapStateDescriptor<>(
            "clients", IntSerializer.INSTANCE, new MessageSerializer<>(Bytes.class)));
  }

  /** An operator that does nothing, with its only key set. */
  private static KeyedOneInputStreamOperatorTestHarness<Integer, Integer, Integer> bare(
      StateBackend backend, OperatorSubtaskState state) throws Exception {
    var harness =
        new KeyedOneInputStreamOperatorTestHarness<Integer, Integer, Integer>(
            new StreamMap<Integer, Integer>(value -> value), value -> 0, Types.INT, 1, 1, 0);
    Harnesses.open(harness, Types.INT, backend, state);
    harness.getOperator().setCurrentKey(0);
    return harness;
  }

  private static ByteStreamStateHandle keyedBytes(OperatorSubtaskState state) {
    return (ByteStreamStateHandle) keyed(state).getDelegateStateHandle();
  }

  private static KeyGroupsStateHandle keyed(OperatorSubtaskState state) {
    return (KeyGroupsStateHandle) state.getManagedKeyedState().iterator().next();
  }

  private static OperatorSubtaskState withKeyed(
      OperatorSubtaskState state, StreamStateHandle data) {
    return OperatorSubtaskState.builder()
        .setManagedKeyedState(new KeyGroupsStateHandle(keyed(state).getGroupRangeOffsets(), data))
        .build();
  }

  private static int indexOf(byte[] bytes, byte[] part) {
    int index =
        new String(bytes, StandardCharsets.ISO_8859_1)
            .indexOf(new String(part, StandardCharsets.ISO_8859_1));
    assertThat(index).isNotNegative();
    return index;
  }
}
