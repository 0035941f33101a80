// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.Internal;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.Protection;
import anabranch.protocol.privacy.Masks;
import anabranch.udf.round.StopPolicy;
import anabranch.udf.stage.MemoryUse;
import anabranch.udf.stage.StageSchedule;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/** What a sound configuration does otherwise than its author may think. */
public final class ConfigWarnings {

  /**
   * Sixty turns cost nothing in the experiment on compression; three cost 7 points in SCALEFL's.
   */
  private static final int FEWEST_TURNS = 20;

  private ConfigWarnings() {}

  /**
   * Each says what follows, and what to do.
   *
   * @param clients that take part, at least 1
   * @param stages of the model, at least 1
   */
  public static List<String> of(FederationConfig config, int clients, int stages) {
    List<String> warnings = new ArrayList<>();
    boolean whole = config.schedule().order() == StageSchedule.Order.WHOLE;
    double interval =
        Math.max(1.0, (double) clients / config.cohort().size()) * (whole ? 1 : stages);
    double turns = config.round().limit() / interval;
    boolean starves =
        config.round().limit() == 0
            ? interval > FEWEST_TURNS
            : interval > 1 && turns < FEWEST_TURNS;
    if (config.encoding().errorFeedback() && starves) {
      warnings.add(
          String.format(
              Locale.ROOT,
              "encoding.preset: error feedback delays the residual until the client"
                  + " next trains the same block, which each of %d clients does once in %.0f"
                  + " rounds%s. Use 'probabilistic(2, rotated)', which is stateless",
              clients,
              interval,
              turns == 0 ? "" : ", about %d times in total".formatted(Math.round(turns))));
    }
    if (whole && config.memory() == MemoryUse.AUTO) {
      config
          .policy()
          .needsWholeUpdates()
          .ifPresent(key ->
              warnings.add(
                  ("%s needs whole updates, so clients with too little memory for the whole model are not selected."
                          + " Set training.memory to 'whole' to confirm this")
                      .formatted(key)));
    }
    if (config.privacy().kind() == Protection.Kind.MASKED
        && !config.privacy().protection().masksWideParameters()
        && SharedLowRank.of(config.encoding()).isEmpty()) {
      double bound = Math.scalb(1.0, config.bounds().parameters());
      long numbers = new Masks(config.privacy().protection().bits()).bound(config.cohort().size());
      warnings.add(
          String.format(
              Locale.ROOT,
              "protection.bits: a parameter's change must be within ±%s (model.max-exponent.parameters), and is rounded"
                  + " to steps of about %.1e. Raise that exponent only if sites skip rounds because of it",
              bound,
              bound / numbers));
    }
    warnings.addAll(atStartup(config));
    TopicKeys.warning(config).ifPresent(warnings::add);
    warnings.addAll(PrivacyWarnings.of(config.policy()));
    return warnings;
  }

  /** The warnings about training that every way of starting a federation prints. */
  public static List<String> atStartup(FederationConfig config) {
    List<String> warnings = new ArrayList<>(PresetWarnings.of(config));
    warnings.addAll(ConvergenceCheck.warnings(config));
    return warnings;
  }

  /** The loader logs this one, so it is for programs whose users do not see the log. */
  @Internal
  public static Optional<String> ofStopMetric(FederationConfig config) {
    StopPolicy stop = config.round().stop();
    return Optional.ofNullable(stop.metric())
        .filter(metric -> stop.direction() == StopPolicy.Direction.AUTO)
        .flatMap(StopMetricWarning::of);
  }
}
