// SPDX-License-Identifier: Apache-2.0
package anabranch.job.kafka;

import java.io.IOException;
import java.util.List;
import java.util.Set;
import org.apache.flink.api.connector.source.SplitEnumerator;
import org.apache.flink.connector.kafka.source.enumerator.KafkaSourceEnumState;
import org.apache.flink.connector.kafka.source.split.KafkaPartitionSplit;
import org.apache.flink.core.io.SimpleVersionedSerializer;
import org.apache.flink.runtime.execution.SuppressRestartsException;

/**
 * Takes the place of an enumerator whose state cannot be read, and fails the job when it starts.
 * Flink only logs a failure while it restores an enumerator for a new job, and the job then hangs.
 */
final class RefusingEnumerator extends KafkaSourceEnumState
    implements SplitEnumerator<KafkaPartitionSplit, KafkaSourceEnumState> {

  private final SuppressRestartsException refusal;

  private RefusingEnumerator(SuppressRestartsException refusal) {
    super(Set.of(), false);
    this.refusal = refusal;
  }

  /** Returns a {@link RefusingEnumerator} in place of state that it cannot read. */
  record Serializer(SimpleVersionedSerializer<KafkaSourceEnumState> states)
      implements SimpleVersionedSerializer<KafkaSourceEnumState> {
    @Override
    public int getVersion() {
      return states.getVersion();
    }

    @Override
    public byte[] serialize(KafkaSourceEnumState state) throws IOException {
      return states.serialize(state);
    }

    @Override
    public KafkaSourceEnumState deserialize(int version, byte[] stored) throws IOException {
      try {
        return states.deserialize(version, stored);
      } catch (SuppressRestartsException e) {
        return new RefusingEnumerator(e);
      }
    }
  }

  @Override
  public void start() {
    throw refusal;
  }

  @Override
  public KafkaSourceEnumState snapshotState(long checkpointId) {
    throw refusal;
  }

  @Override
  public void handleSplitRequest(int subtask, String host) {}

  @Override
  public void addSplitsBack(List<KafkaPartitionSplit> splits, int subtask) {}

  @Override
  public void addReader(int subtask) {}

  @Override
  public void close() {}
}
