// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.job.config.ValueType.DurationRange;
import anabranch.job.config.ValueType.OrWord;
import anabranch.job.config.ValueType.Text;
import anabranch.job.config.ValueType.Toggle;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** How the job saves its state, what it reports, and which jars it loads. */
final class OperationKeys {

  static final KeyTable TABLE = new KeyTable();

  static final ConfigKey<Optional<Duration>> CHECKPOINT_INTERVAL =
      TABLE.key(
          "checkpoint.interval",
          // The longest leaves a third of a transaction's time for an outage.
          new OrWord<>("auto", new DurationRange(Duration.ofMillis(100), Duration.ofMinutes(10))),
          "auto",
          "Longest time between checkpoints. Rounds do not wait for it, but rejection"
              + " records do. `auto` is 10s to 1min, by model size, and skips checkpoints while the job is idle.");
  static final ConfigKey<Optional<String>> CHECKPOINT_DIR =
      TABLE.key(
          "checkpoint.dir",
          new OrWord<>("none", Text.of("\\S.*", "a URI or a path")),
          "none",
          "Checkpoint directory, shared by all Flink processes. `none` uses the cluster's"
              + " setting.");

  static final ConfigKey<Boolean> REPORT_SIMILARITY =
      TABLE.key(
          "report.similarity",
          new Toggle(),
          "false",
          "Report the similarity of each round's updates. Requires ND4J.");

  static final ConfigKey<Optional<List<String>>> PLUGINS =
      TABLE.key(
          "plugins",
          new OrWord<>("none", new ValueType.Listed<>(Text.of("\\S.*", "a path"))),
          "none",
          "Jars of [plug-ins](extending.md) and [login libraries](deployment.md#login-libraries),"
              + " relative to the configuration file.");

  private OperationKeys() {}
}
