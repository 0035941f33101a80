// SPDX-License-Identifier: Apache-2.0
package anabranch.testbed.federation;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.job.config.FederationConfigLoader;
import anabranch.local.LocalKeys;
import anabranch.training.model.ModelDefinition;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * The same federation through a broker and a Flink cluster, and in one thread. Updates are compared
 * with each other before they count; they and the versions travel as sparse changes, stage by
 * stage.
 */
@Tag("full")
class SelectionITCase {

  private static final int CLIENTS = 6;

  /** Each of two stages twice. */
  private static final int ROUNDS = 4;

  /** Segments tell over the control topic, in a later transaction each, what they have compared. */
  @Test
  @Timeout(300)
  void clusterWeighsTheUpdatesAsOneThreadDoes() throws Exception {
    assertThat(versions(ExecutionMode.CLUSTER))
        .hasSize(ROUNDS)
        .isEqualTo(versions(ExecutionMode.DRIVER));
  }

  private static List<String> versions(ExecutionMode where) throws Exception {
    ModelDefinition model = VersionHashesTest.STAGED;
    List<String> hashes = new ArrayList<>();
    where.run(
        SelectionITCase::config,
        model,
        model.initialWeights(1),
        VersionHashesTest.clients(CLIENTS),
        Pace.AT_ONCE,
        LocalKeys.NONE,
        round -> hashes.add(ModelHash.of(round.weights())));
    return hashes;
  }

  private static FederationConfig config(String bootstrapServers) {
    try {
      return FederationConfigLoader.load(
          null,
          List.of(
              "federation=selecting",
              "kafka.bootstrap-servers=" + bootstrapServers,
              // No round waits for it.
              "checkpoint.interval=1min",
              "round.limit=" + ROUNDS,
              "cohort.size=" + CLIENTS,
              "aggregation.selection=geometric-median",
              "schedule.blocks=round-robin",
              "encoding.preset=group-stc(1/5)",
              "downlink.preset=group-stc(1/5)",
              "downlink.snapshot-every=3"));
    } catch (ConfigException e) {
      throw new IllegalArgumentException(e);
    }
  }
}
