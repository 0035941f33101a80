// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import java.io.IOException;
import java.io.StreamCorruptedException;
import org.apache.flink.api.common.state.ListStateDescriptor;
import org.apache.flink.api.common.typeutils.base.array.BytePrimitiveArraySerializer;
import org.apache.flink.core.io.SimpleVersionedSerialization;
import org.apache.flink.core.io.SimpleVersionedSerializer;
import org.apache.flink.runtime.metrics.groups.InternalSinkCommitterMetricGroup;
import org.apache.flink.runtime.metrics.groups.UnregisteredMetricGroups;
import org.apache.flink.runtime.state.OperatorStateBackend;
import org.apache.flink.streaming.api.functions.ProcessFunction;
import org.apache.flink.streaming.api.graph.StreamConfig;
import org.apache.flink.streaming.api.operators.OneInputStreamOperatorFactory;
import org.apache.flink.streaming.api.operators.ProcessOperator;
import org.apache.flink.streaming.api.operators.SimpleUdfStreamOperatorFactory;
import org.apache.flink.streaming.api.operators.StreamOperator;
import org.apache.flink.streaming.api.operators.StreamOperatorParameters;
import org.apache.flink.streaming.runtime.operators.sink.committables.CommittableCollectorSerializer;
import org.apache.flink.streaming.runtime.tasks.StreamTask;

/**
 * Fails the job for good if the state of a Kafka source or of the sink can never be read.
 *
 * <p>Flink retries every such failure, and its source and sink operators cannot be wrapped in a
 * {@link RestoreGuard}. So an operator of the job that is chained to them reads their state first.
 * It is a few hundred bytes.
 */
public final class ConnectorState {

  private static final String COMMITTER = "streaming_committer_raw_states";

  private ConnectorState() {}

  /** The operator that runs a function behind a source and checks that source's state. */
  public static <I, O> OneInputStreamOperatorFactory<I, O> checkedBy(
      ProcessFunction<I, O> function) {
    return new Checking<>(function);
  }

  /** Reads the state of all operators of a task. Call this while the task creates them. */
  static void check(StreamTask<?, ?> task) {
    ClassLoader loader = task.getUserCodeClassLoader();
    for (StreamConfig operator :
        task.getConfiguration().getTransitiveChainedTaskConfigsWithSelf(loader).values()) {
      OperatorStateTrial.read(task, operator.getOperatorID(), ConnectorState::checkFraming);
    }
  }

  /**
   * The connector's records have checksums of their own, but what Flink puts around them has not.
   */
  private static void checkFraming(OperatorStateBackend state, String name) throws Exception {
    ListStateDescriptor<byte[]> list =
        new ListStateDescriptor<>(name, BytePrimitiveArraySerializer.INSTANCE);
    for (byte[] element : state.getListState(list).get()) {
      try {
        if (name.equals(COMMITTER)) {
          checkCommittables(element);
        } else {
          SimpleVersionedSerialization.readVersionAndDeSerialize(new Opaque(), element);
        }
      } catch (IOException | RuntimeException | OutOfMemoryError e) {
        throw new StreamCorruptedException("the state '%s' is invalid: %s".formatted(name, e));
      }
    }
  }

  private static void checkCommittables(byte[] element) throws IOException {
    var metrics =
        InternalSinkCommitterMetricGroup.wrap(
            UnregisteredMetricGroups.createUnregisteredOperatorMetricGroup());
    var serializer = new CommittableCollectorSerializer<>(new Opaque(), 0, 1, metrics);
    for (var batch :
        SimpleVersionedSerialization.readVersionAndDeSerialize(serializer, element)
            .getCheckpointCommittablesUpTo(Long.MAX_VALUE)) {
      if (!batch.hasGloballyReceivedAll()) {
        throw new IOException("a checkpoint lacks some of its transactions");
      }
    }
  }

  /** Leaves the connector's records to the connector. */
  private static final class Opaque implements SimpleVersionedSerializer<byte[]> {
    @Override
    public int getVersion() {
      return 0;
    }

    @Override
    public byte[] serialize(byte[] bytes) {
      return bytes;
    }

    @Override
    public byte[] deserialize(int version, byte[] bytes) {
      return bytes;
    }
  }

  /** Flink knows a chain's operators only while it creates them. */
  private static final class Checking<I, O> extends SimpleUdfStreamOperatorFactory<O>
      implements OneInputStreamOperatorFactory<I, O> {
    private static final long serialVersionUID = 1L;

    Checking(ProcessFunction<I, O> function) {
      super(new ProcessOperator<>(function));
    }

    @Override
    public <T extends StreamOperator<O>> T createStreamOperator(
        StreamOperatorParameters<O> parameters) {
      check(parameters.getContainingTask());
      return super.createStreamOperator(parameters);
    }
  }
}
