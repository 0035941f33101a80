// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.udf.aggregation.rule.SummingRule;
import anabranch.udf.round.AggregationPolicy;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Warns about a federation that remote, unauthenticated clients can change without any limit. */
public final class ExposureWarning {
  private static final Pattern LOOPBACK =
      Pattern.compile(
          "(\\w+://)?(localhost|127(\\.\\d{1,3}){3}|\\[::1]):\\d+", Pattern.CASE_INSENSITIVE);

  private ExposureWarning() {}

  /** The warning, if it applies. It looks only at the configuration and resolves no names. */
  public static Optional<String> of(FederationConfig config) {
    boolean remote =
        Stream.of(config.kafka().bootstrapServers().split(","))
            .anyMatch(server -> !LOOPBACK.matcher(server.strip()).matches());
    AggregationPolicy aggregation = config.aggregation();
    boolean robust =
        aggregation.selection().isOn()
            || !(aggregation.rule() instanceof SummingRule rule && rule.isLinear());
    boolean guarded =
        aggregation.clipping().isOn() || Double.isFinite(config.round().maxWeightRatio());
    return config.signed() || !remote || robust || guarded
        ? Optional.empty()
        : Optional.of(
            "auth is open and the brokers are not on loopback: any client that can write to them can replace the model. Set auth to signed, or limit updates with aggregation.clipping: relative and round.max-weight-ratio: 20");
  }
}
