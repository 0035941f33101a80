// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import java.io.StreamCorruptedException;
import java.util.Collection;
import org.apache.flink.core.fs.CloseableRegistry;
import org.apache.flink.runtime.jobgraph.OperatorID;
import org.apache.flink.runtime.state.DefaultOperatorStateBackendBuilder;
import org.apache.flink.runtime.state.OperatorStateBackend;
import org.apache.flink.runtime.state.OperatorStateHandle;
import org.apache.flink.streaming.runtime.tasks.StreamTask;
import org.apache.flink.util.function.BiConsumerWithException;

/** Reads an operator's non-keyed state before Flink does, to refuse what Flink would mishandle. */
final class OperatorStateTrial {

  private OperatorStateTrial() {}

  /**
   * Fails the job for good if the state can never be read.
   *
   * @param check called with the restored state and each of its names
   */
  static void read(
      StreamTask<?, ?> task,
      OperatorID operator,
      BiConsumerWithException<OperatorStateBackend, String, Exception> check) {
    Collection<OperatorStateHandle> handles =
        task.getEnvironment()
            .getTaskStateManager()
            .prioritizedOperatorState(operator)
            .getJobManagerManagedOperatorState();
    if (handles.isEmpty()) {
      return;
    }
    try (CloseableRegistry streams = new CloseableRegistry();
        OperatorStateBackend state =
            new DefaultOperatorStateBackendBuilder(
                    task.getEnvironment().getUserCodeClassLoader().asClassLoader(),
                    task.getExecutionConfig(),
                    false,
                    handles,
                    streams)
                .build()) {
      for (OperatorStateHandle handle : handles) {
        // A name is stored twice. If the two differ, Flink restores an empty state.
        for (String name : handle.getStateNameToPartitionOffsets().keySet()) {
          if (!state.getRegisteredStateNames().contains(name)) {
            throw new StreamCorruptedException("the state '%s' has no description".formatted(name));
          }
        }
      }
      for (String name : state.getRegisteredStateNames()) {
        check.accept(state, name);
      }
    } catch (Exception | OutOfMemoryError e) {
      // If the storage is unavailable, the operator's own attempt fails and restarts the job.
      StateFailures.refuseIfPermanent(e);
    }
  }
}
