// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.job.config.ValueType.Choice;
import anabranch.job.config.ValueType.DurationRange;
import anabranch.job.config.ValueType.OrWord;
import anabranch.job.config.ValueType.Preset;
import anabranch.job.config.ValueType.WholeNumber;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.udf.aggregation.DownlinkFeedback;
import java.time.Duration;
import java.util.Optional;

/** How new versions of the model travel. */
final class DownlinkKeys {

  static final KeyTable TABLE = new KeyTable();

  static final ConfigKey<Optional<EncodingSettings>> DOWNLINK_PRESET =
      TABLE.key(
          "downlink.preset",
          new OrWord<>("none", new Preset()),
          "none",
          "Compression of the deltas between versions, with error feedback. `none`"
              + " publishes full versions.");
  static final ConfigKey<DownlinkFeedback> DOWNLINK_FEEDBACK =
      TABLE.key(
          "downlink.feedback",
          new Choice<>(DownlinkFeedback.class),
          "damped",
          "`damped` shrinks the job's residual while deltas overshoot, and exceeds the preset if"
              + " the residual grows. `plain` does neither, and can diverge.");
  static final ConfigKey<Long> DOWNLINK_SNAPSHOT_EVERY =
      TABLE.key(
          "downlink.snapshot-every",
          new WholeNumber(1, 1_000_000),
          "10",
          "versions",
          "Also publish a full version at this interval, for new sites and starts without"
              + " state.");
  static final ConfigKey<Duration> DOWNLINK_RETENTION =
      TABLE.key(
          "downlink.retention",
          new DurationRange(Duration.ofMinutes(1), Duration.ofDays(365)),
          "7d",
          "Retention of deltas. A full version is published after half of this time at the"
              + " latest.");

  private DownlinkKeys() {}
}
