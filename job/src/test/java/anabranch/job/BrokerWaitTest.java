// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.job.config.FederationConfigLoader;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.PipelineOptionsInternal;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.errors.TimeoutException;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** {@code ApplicationClusterITCase} shows the same with real processes. */
class BrokerWaitTest {

  private static final String BROKERS = "localhost:9092";
  private static final String JOB_ID = PipelineOptionsInternal.PIPELINE_FIXED_JOB_ID.key();
  private static final RuntimeException DOWN =
      new SubmissionException("cannot read the topics", new TimeoutException());

  private final Map<String, String> cluster = new HashMap<>();

  @BeforeEach
  void configure(@TempDir Path storage) {
    cluster.put("high-availability.type", "zookeeper");
    cluster.put("high-availability.storageDir", FlinkPaths.of(storage));
    cluster.put(JOB_ID, "0".repeat(32));
  }

  @Test
  void restartWaitsUntilTheBrokersAreBack() throws Exception {
    submit(BROKERS);

    RuntimeException unresolved = new KafkaException(new ConfigException("No resolvable urls"));
    assertThat(submit(BROKERS, DOWN, unresolved)).as("attempts").isEqualTo(3);
  }

  @Test
  void firstSubmissionFailsHoweverOftenItIsRepeated() {
    assertThatThrownBy(() -> submit(BROKERS, DOWN)).isSameAs(DOWN);
    assertThatThrownBy(() -> submit(BROKERS, DOWN)).isSameAs(DOWN);
  }

  @Test
  void changedAddressOrJobIsAFirstSubmission() throws Exception {
    submit(BROKERS);

    assertThatThrownBy(() -> submit("localhost:909", DOWN)).isSameAs(DOWN);
    cluster.put(JOB_ID, "1".repeat(32));
    assertThatThrownBy(() -> submit(BROKERS, DOWN)).isSameAs(DOWN);
  }

  @Test
  void restartDoesNotWaitForOtherFaults() throws Exception {
    submit(BROKERS);

    for (RuntimeException fault :
        List.of(
            new SubmissionException("no model"),
            new SubmissionException(
                "refused", new SaslAuthenticationException("wrong password")))) {
      assertThatThrownBy(() -> submit(BROKERS, fault)).isSameAs(fault);
    }
  }

  /** Returns the number of attempts, of which the first ones throw {@code failures}. */
  private int submit(String brokers, RuntimeException... failures) throws Exception {
    Queue<RuntimeException> remaining = new ArrayDeque<>(List.of(failures));
    int[] attempts = {0};
    BrokerWait.run(
        Configuration.fromMap(cluster),
        FederationConfigLoader.load(
            null, List.of("federation=demo", "kafka.bootstrap-servers=" + brokers)),
        () -> {
          attempts[0]++;
          if (!remaining.isEmpty()) {
            throw remaining.remove();
          }
        });
    return attempts[0];
  }
}
