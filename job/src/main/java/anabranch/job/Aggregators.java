// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import anabranch.protocol.Internal;
import anabranch.protocol.model.ModelManifest;
import org.apache.flink.configuration.ConfigOption;
import org.apache.flink.configuration.ConfigOptions;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * How many subtasks aggregate. Within one process they may outnumber the job's parallelism, which
 * would also multiply the Kafka clients of all six sources.
 */
@Internal
public final class Aggregators {
  /** Set by {@code serve}, whose Flink has that many slots for each job. */
  public static final ConfigOption<Integer> SLOTS =
      ConfigOptions.key("anabranch.slots-per-job").intType().defaultValue(1);

  /** A subtask's start and checkpoints cost more than it saves on fewer parameters. */
  private static final long FEWEST_PARAMETERS = 500_000;

  /** One source and one sink keep no more than these busy. */
  private static final int MOST_SLOTS = 4;

  private Aggregators() {}

  /** The slots that a job can use on this machine. */
  public static int slotsPerJob() {
    return Math.min(MOST_SLOTS, Runtime.getRuntime().availableProcessors());
  }

  /** Returns 1 if the job's parallelism applies. */
  static int of(StreamExecutionEnvironment env, ModelManifest manifest) {
    long worthwhile = Math.max(1, manifest.size() / FEWEST_PARAMETERS);
    return (int) Math.min(env.getConfiguration().get(SLOTS), worthwhile);
  }
}
