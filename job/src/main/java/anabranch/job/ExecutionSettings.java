// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import anabranch.job.config.FederationConfig;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.operator.SegmentPlacement;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.flink.configuration.CheckpointingOptions;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.ExecutionOptions;
import org.apache.flink.configuration.ExternalizedCheckpointRetention;
import org.apache.flink.configuration.PipelineOptions;
import org.apache.flink.configuration.ReadableConfig;
import org.apache.flink.configuration.RestartStrategyOptions;
import org.apache.flink.configuration.StateBackendOptions;
import org.apache.flink.core.execution.CheckpointingMode;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** What the job demands of Flink, and what it only proposes. */
final class ExecutionSettings {

  private static final String EXPONENTIAL_DELAY = "exponential-delay";

  private ExecutionSettings() {}

  static void apply(
      StreamExecutionEnvironment env, FederationConfig config, ModelManifest manifest) {
    Configuration demanded = new Configuration();
    demanded.set(PipelineOptions.MAX_PARALLELISM, SegmentPlacement.KEY_GROUPS);
    // A missing uid or a type that would fall to Kryo fails the submission, not a later restore.
    demanded.set(PipelineOptions.AUTO_GENERATE_UIDS, false);
    demanded.set(PipelineOptions.GENERIC_TYPES, false);
    demanded.set(PipelineOptions.OBJECT_REUSE, true);
    demanded.set(
        CheckpointingOptions.CHECKPOINTING_CONSISTENCY_MODE, CheckpointingMode.EXACTLY_ONCE);
    // Unaligned barriers could commit an announcement one checkpoint before its segments.
    demanded.set(CheckpointingOptions.ENABLE_UNALIGNED, false);
    // Under auto, CheckpointRequests asks for checkpoints while the state changes.
    Duration interval = config.checkpoint().interval().orElse(CheckpointSchedule.IDLE);
    demanded.set(CheckpointingOptions.CHECKPOINTING_INTERVAL, interval);
    Duration pause = CheckpointSchedule.pause(manifest, config.policy());
    demanded.set(
        CheckpointingOptions.MIN_PAUSE_BETWEEN_CHECKPOINTS,
        pause.compareTo(interval) < 0 ? pause : interval);
    config
        .checkpoint()
        .directory()
        .ifPresent(dir -> demanded.set(CheckpointingOptions.CHECKPOINTS_DIRECTORY, dir));
    Map<String, String> parameters =
        new HashMap<>(
            env.getConfiguration()
                .getOptional(PipelineOptions.GLOBAL_JOB_PARAMETERS)
                .orElse(Map.of()));
    parameters.putAll(config.publicSettings());
    demanded.set(PipelineOptions.GLOBAL_JOB_PARAMETERS, parameters);
    propose(env.getConfiguration(), demanded);
    env.configure(demanded);
  }

  /** Settings that the cluster's own configuration overrides. */
  private static void propose(ReadableConfig cluster, Configuration settings) {
    if (cluster.getOptional(CheckpointingOptions.EXTERNALIZED_CHECKPOINT_RETENTION).isEmpty()) {
      settings.set(
          CheckpointingOptions.EXTERNALIZED_CHECKPOINT_RETENTION,
          ExternalizedCheckpointRetention.RETAIN_ON_CANCELLATION);
    }
    if (cluster.getOptional(CheckpointingOptions.TOLERABLE_FAILURE_NUMBER).isEmpty()) {
      settings.set(CheckpointingOptions.TOLERABLE_FAILURE_NUMBER, 3);
    }
    if (cluster.getOptional(ExecutionOptions.BUFFER_TIMEOUT).isEmpty()) {
      // A header, its order, the sealed version and its announcement each wait for it in a round.
      // Without it every record goes at once, and no thread of each task looks for one all the
      // time.
      settings.set(ExecutionOptions.BUFFER_TIMEOUT, Duration.ZERO);
    }
    if (!restartsForEver(cluster)) {
      settings.set(RestartStrategyOptions.RESTART_STRATEGY, EXPONENTIAL_DELAY);
      settings.set(
          RestartStrategyOptions.RESTART_STRATEGY_EXPONENTIAL_DELAY_ATTEMPTS, Integer.MAX_VALUE);
      settings.set(
          RestartStrategyOptions.RESTART_STRATEGY_EXPONENTIAL_DELAY_INITIAL_BACKOFF,
          Duration.ofMillis(100));
      settings.set(
          RestartStrategyOptions.RESTART_STRATEGY_EXPONENTIAL_DELAY_MAX_BACKOFF,
          Duration.ofSeconds(10));
      // After an hour by default: until then each single failure would cost the longest delay.
      settings.set(
          RestartStrategyOptions.RESTART_STRATEGY_EXPONENTIAL_DELAY_RESET_BACKOFF_THRESHOLD,
          Duration.ofMinutes(1));
    }
  }

  /**
   * Whether the cluster's own strategy has no end. Whoever may use the job's transactional ids can
   * have it restart, and would use up any number of attempts.
   */
  private static boolean restartsForEver(ReadableConfig cluster) {
    return cluster
            .getOptional(RestartStrategyOptions.RESTART_STRATEGY)
            .filter(EXPONENTIAL_DELAY::equalsIgnoreCase)
            .isPresent()
        && cluster.get(RestartStrategyOptions.RESTART_STRATEGY_EXPONENTIAL_DELAY_ATTEMPTS)
            == Integer.MAX_VALUE;
  }

  /**
   * Whether the aggregators' sums are cheap to read and write, by the state backend: elsewhere than
   * on the heap they are copied into and out of native code, a mebibyte each.
   */
  static boolean foldsAtOnce(StreamExecutionEnvironment env) {
    return env.getConfiguration()
        .getOptional(StateBackendOptions.STATE_BACKEND)
        .filter(backend -> !backend.equalsIgnoreCase("hashmap"))
        .isEmpty();
  }
}
