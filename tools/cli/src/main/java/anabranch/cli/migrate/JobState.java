// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.migrate;

import java.io.IOException;
import java.util.Collection;
import org.apache.flink.api.common.ExecutionConfig;
import org.apache.flink.api.common.state.ListStateDescriptor;
import org.apache.flink.api.common.typeutils.base.array.BytePrimitiveArraySerializer;
import org.apache.flink.core.fs.CloseableRegistry;
import org.apache.flink.runtime.jobgraph.OperatorID;
import org.apache.flink.runtime.state.DefaultOperatorStateBackend;
import org.apache.flink.runtime.state.DefaultOperatorStateBackendBuilder;
import org.apache.flink.runtime.state.OperatorStateHandle;
import org.apache.flink.streaming.api.graph.StreamGraphHasherV2;

/** The names under which a savepoint stores the job's state. They are the same in all releases. */
final class JobState {
  static final String COORDINATE = "coordinate";
  static final String AGGREGATE = "aggregate";
  static final String SEAL = "seal";

  private JobState() {}

  static OperatorID id(String uid) {
    return new OperatorID(StreamGraphHasherV2.generateUserSpecifiedHash(uid));
  }

  static ListStateDescriptor<byte[]> coordinator() {
    return new ListStateDescriptor<>("coordinator", BytePrimitiveArraySerializer.INSTANCE);
  }

  static DefaultOperatorStateBackend operatorBackend(Collection<OperatorStateHandle> restored)
      throws IOException {
    return new DefaultOperatorStateBackendBuilder(
            JobState.class.getClassLoader(),
            new ExecutionConfig(),
            false,
            restored,
            new CloseableRegistry())
        .build();
  }
}
