// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.migrate;

import anabranch.client.legacy.LegacyFederation;
import anabranch.protocol.model.Block;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.udf.operator.SegmentPlacement;
import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.flink.runtime.checkpoint.Checkpoints;
import org.apache.flink.runtime.checkpoint.OperatorSubtaskState;
import org.apache.flink.runtime.checkpoint.metadata.CheckpointMetadata;
import org.apache.flink.runtime.state.DefaultOperatorStateBackend;
import org.apache.flink.runtime.state.KeyedStateHandle;

/** A savepoint or retained checkpoint of release 7e029bc. Its files are only read. */
record LegacySavepoint(Path directory, LegacyCoordinator coordinator, LegacyValues values) {
  private static final String METADATA = "_metadata";

  /**
   * @param path the directory or its {@code _metadata} file
   */
  static LegacySavepoint read(Path path) throws IOException {
    Path directory = path.endsWith(METADATA) ? path.toAbsolutePath().getParent() : path;
    if (!Files.isRegularFile(directory.resolve(METADATA))) {
      throw new IOException(
          "%s has no %s file: name a savepoint-* or chk-* directory".formatted(path, METADATA));
    }
    try {
      return load(directory);
    } catch (Exception | OutOfMemoryError e) {
      // Flink's readers declare Exception, and allocate whatever a damaged length asks for.
      throw new IOException(
          ("%s cannot be migrated: %s. Resume the job from it with the preview release (7e029bc) and stop it with"
                  + " 'flink stop --type canonical', or migrate without --savepoint")
              .formatted(path, e.getClass() == IOException.class ? e.getMessage() : e),
          e);
    }
  }

  private static LegacySavepoint load(Path directory) throws Exception {
    CheckpointMetadata metadata;
    try (DataInputStream in =
        new DataInputStream(
            new BufferedInputStream(Files.newInputStream(directory.resolve(METADATA))))) {
      metadata =
          Checkpoints.loadCheckpointMetadata(
              in, LegacySavepoint.class.getClassLoader(), directory.toAbsolutePath().toString());
    }
    LegacyCoordinator coordinator;
    try (DefaultOperatorStateBackend backend =
        JobState.operatorBackend(
            subtasks(metadata, JobState.COORDINATE).iterator().next().getManagedOperatorState())) {
      coordinator =
          LegacyCoordinator.read(
              backend.getListState(JobState.coordinator()).get().iterator().next());
    }
    LegacyValues values = new LegacyValues();
    for (String operator : List.of(JobState.AGGREGATE, JobState.SEAL)) {
      for (OperatorSubtaskState subtask : subtasks(metadata, operator)) {
        for (KeyedStateHandle handle : subtask.getManagedKeyedState()) {
          KeyedStateReader.read(handle, values);
        }
      }
    }
    return new LegacySavepoint(directory, coordinator, values);
  }

  private static Collection<OperatorSubtaskState> subtasks(CheckpointMetadata metadata, String uid)
      throws IOException {
    return metadata.getOperatorStates().stream()
        .filter(operator -> operator.getOperatorID().equals(JobState.id(uid)))
        .findFirst()
        .orElseThrow(() -> new IOException("it has no operator '%s'".formatted(uid)))
        .getStates();
  }

  /**
   * The weights of every block.
   *
   * @throws IOException if they are not those of the newest announcement on the topics
   */
  Map<Integer, float[]> weightsOf(LegacyFederation source) throws IOException {
    if (coordinator.loading()) {
      throw new IOException(
          "%s was taken before the job had loaded the model: migrate without --savepoint"
              .formatted(directory));
    }
    long saved = coordinator.snapshot().modelVersion();
    long announced = source.head().modelVersion();
    if (saved != announced) {
      throw new IOException(
          ("%s holds model version %d, but the topics of '%s' have version %d. Stop the old job"
                  + " with a savepoint and use that one, or migrate without --savepoint")
              .formatted(directory, saved, source.topics().federation(), announced));
    }
    ModelManifest manifest = source.manifest();
    SegmentPlacement placement = new SegmentPlacement(manifest.segments().size());
    Map<Integer, float[]> weights = new TreeMap<>();
    for (Block block : manifest.blocks()) {
      float[] vector = new float[block.size()];
      for (Segment segment : manifest.segmentsOf(block.index())) {
        float[] part = values.model.get(placement.key(segment.index()));
        if (part != null && part.length == segment.length()) {
          System.arraycopy(part, 0, vector, segment.offset(), part.length);
        }
      }
      if (!source.isAnnounced(block.index(), vector)) {
        throw new IOException(
            ("block '%s' in %s does not match the model of '%s', so the savepoint is damaged or"
                    + " belongs to another federation. Use another, or migrate without --savepoint")
                .formatted(block.name(), directory, source.topics().federation()));
      }
      weights.put(block.index(), vector);
    }
    return weights;
  }
}
