// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.migrate;

import anabranch.udf.message.type.MessageSerializer;
import anabranch.udf.operator.SegmentPlacement;
import anabranch.udf.round.CoordinatorState;
import anabranch.udf.stage.freezing.MovementTrace;
import anabranch.udf.stage.freezing.StageHistory;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.RunnableFuture;
import org.apache.flink.api.common.ExecutionConfig;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeutils.base.IntSerializer;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.core.fs.CloseableRegistry;
import org.apache.flink.runtime.checkpoint.CheckpointOptions;
import org.apache.flink.runtime.checkpoint.Checkpoints;
import org.apache.flink.runtime.checkpoint.OperatorState;
import org.apache.flink.runtime.checkpoint.OperatorSubtaskState;
import org.apache.flink.runtime.checkpoint.SavepointType;
import org.apache.flink.runtime.checkpoint.metadata.CheckpointMetadata;
import org.apache.flink.runtime.state.CheckpointStorageLocationReference;
import org.apache.flink.runtime.state.DefaultOperatorStateBackend;
import org.apache.flink.runtime.state.KeyGroupRange;
import org.apache.flink.runtime.state.KeyedStateHandle;
import org.apache.flink.runtime.state.LocalRecoveryConfig;
import org.apache.flink.runtime.state.OperatorStateHandle;
import org.apache.flink.runtime.state.SavepointResources;
import org.apache.flink.runtime.state.SavepointSnapshotStrategy;
import org.apache.flink.runtime.state.SnapshotResult;
import org.apache.flink.runtime.state.SnapshotStrategyRunner;
import org.apache.flink.runtime.state.StateObject;
import org.apache.flink.runtime.state.UncompressedStreamCompressionDecorator;
import org.apache.flink.runtime.state.VoidNamespace;
import org.apache.flink.runtime.state.VoidNamespaceSerializer;
import org.apache.flink.runtime.state.filesystem.FsCheckpointStorageLocation;
import org.apache.flink.runtime.state.heap.HeapKeyedStateBackend;
import org.apache.flink.runtime.state.heap.HeapKeyedStateBackendBuilder;
import org.apache.flink.runtime.state.heap.HeapPriorityQueueSetFactory;
import org.apache.flink.runtime.state.metrics.LatencyTrackingStateConfig;
import org.apache.flink.runtime.state.metrics.SizeTrackingStateConfig;
import org.apache.flink.runtime.state.ttl.TtlTimeProvider;

/**
 * Writes a canonical Flink savepoint, which any state backend restores at any parallelism. It has
 * no state for sources and the sink, so these start as in a new job.
 */
final class SavepointWriter {
  private static final long CHECKPOINT_ID = 1;
  private static final int BUFFER_BYTES = 1 << 16;
  private static final int ONE_KEY_GROUP = 1;
  private static final CheckpointOptions OPTIONS =
      new CheckpointOptions(
          SavepointType.savepoint(SavepointFormatType.CANONICAL),
          CheckpointStorageLocationReference.getDefault());

  private final Path directory;
  private final FsCheckpointStorageLocation location;

  SavepointWriter(Path directory) throws IOException {
    this.directory = directory;
    var path = new org.apache.flink.core.fs.Path(directory.toUri());
    location =
        new FsCheckpointStorageLocation(
            path.getFileSystem(), path, path, path, OPTIONS.getTargetLocation(), 0, BUFFER_BYTES);
  }

  void write(CoordinatorState coordinator, LegacyValues values) throws IOException {
    List<OperatorState> operators;
    try {
      operators = List.of(coordinate(coordinator), aggregate(values), seal(values));
    } catch (Exception e) {
      // Flink's state backends declare Exception.
      throw new IOException("cannot write the savepoint to %s: %s".formatted(directory, e), e);
    }
    try (OutputStream out = Files.newOutputStream(directory.resolve("_metadata"))) {
      Checkpoints.storeCheckpointMetadata(
          new CheckpointMetadata(CHECKPOINT_ID, operators, List.of()), out);
    }
  }

  private OperatorState coordinate(CoordinatorState state) throws Exception {
    try (DefaultOperatorStateBackend backend = JobState.operatorBackend(List.of())) {
      backend.getListState(JobState.coordinator()).add(state.write(System.currentTimeMillis()));
      OperatorStateHandle handle = await(backend.snapshot(CHECKPOINT_ID, 0, location, OPTIONS));
      return operator(
          JobState.COORDINATE,
          ONE_KEY_GROUP,
          OperatorSubtaskState.builder().setManagedOperatorState(handle));
    }
  }

  private OperatorState aggregate(LegacyValues values) throws Exception {
    try (HeapKeyedStateBackend<Integer> backend = keyedBackend(SegmentPlacement.KEY_GROUPS)) {
      put(backend, "residual", float[].class, values.residuals);
      put(backend, "trace", MovementTrace.class, values.traces);
      return keyedOperator(JobState.AGGREGATE, backend);
    }
  }

  private OperatorState seal(LegacyValues values) throws Exception {
    try (HeapKeyedStateBackend<Integer> backend = keyedBackend(ONE_KEY_GROUP)) {
      put(backend, "course", StageHistory.class, values.history);
      return keyedOperator(JobState.SEAL, backend);
    }
  }

  private static <T> void put(
      HeapKeyedStateBackend<Integer> backend, String name, Class<T> type, Map<Integer, T> values)
      throws Exception {
    ValueStateDescriptor<T> state = new ValueStateDescriptor<>(name, new MessageSerializer<>(type));
    for (Map.Entry<Integer, T> entry : values.entrySet()) {
      backend.setCurrentKey(entry.getKey());
      backend
          .getPartitionedState(VoidNamespace.INSTANCE, VoidNamespaceSerializer.INSTANCE, state)
          .update(entry.getValue());
    }
  }

  private OperatorState keyedOperator(String uid, HeapKeyedStateBackend<Integer> backend)
      throws Exception {
    SavepointResources<Integer> resources = backend.savepoint();
    KeyedStateHandle handle =
        await(
            new SnapshotStrategyRunner<>(
                    uid,
                    new SavepointSnapshotStrategy<>(resources.getSnapshotResources()),
                    new CloseableRegistry(),
                    resources.getPreferredSnapshotExecutionType())
                .snapshot(CHECKPOINT_ID, 0, location, OPTIONS));
    OperatorSubtaskState.Builder subtask = OperatorSubtaskState.builder();
    return operator(
        uid,
        backend.getNumberOfKeyGroups(),
        handle == null ? subtask : subtask.setManagedKeyedState(handle));
  }

  private static OperatorState operator(
      String uid, int keyGroups, OperatorSubtaskState.Builder subtask) {
    OperatorState operator = new OperatorState(uid, uid, JobState.id(uid), 1, keyGroups);
    operator.putState(0, subtask.build());
    return operator;
  }

  private static <T extends StateObject> T await(RunnableFuture<SnapshotResult<T>> snapshot)
      throws Exception {
    snapshot.run();
    return snapshot.get().getJobManagerOwnedSnapshot();
  }

  private static HeapKeyedStateBackend<Integer> keyedBackend(int keyGroups) throws IOException {
    KeyGroupRange range = KeyGroupRange.of(0, keyGroups - 1);
    return new HeapKeyedStateBackendBuilder<>(
            null,
            IntSerializer.INSTANCE,
            SavepointWriter.class.getClassLoader(),
            keyGroups,
            range,
            new ExecutionConfig(),
            TtlTimeProvider.DEFAULT,
            LatencyTrackingStateConfig.disabled(),
            SizeTrackingStateConfig.disabled(),
            List.of(),
            UncompressedStreamCompressionDecorator.INSTANCE,
            LocalRecoveryConfig.BACKUP_AND_RECOVERY_DISABLED,
            new HeapPriorityQueueSetFactory(range, keyGroups, 1),
            false,
            new CloseableRegistry())
        .build();
  }
}
