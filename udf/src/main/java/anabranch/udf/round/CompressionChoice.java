// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.Internal;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Protection;
import anabranch.protocol.model.ModelOutline;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.rule.WeightedMean;
import anabranch.udf.stage.StageSchedule;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.stream.Stream;

/**
 * How much {@code encoding.preset: auto} compresses a run. See "Auto" in docs/presets.md.
 *
 * @param reason a clause for users
 */
@Internal
public record CompressionChoice(Level level, String reason) {

  /** What is sent for each value. */
  public enum Level {
    FLOAT32,
    INT16,
    /** With error feedback. */
    FEW_BITS
  }

  public static final String AUTO = "auto";

  private static final double MBIT = 1e6 / Byte.SIZE;

  /**
   * In bytes per second. From here on, encoding a few bits costs much of the time that it saves.
   */
  public static final double FAST_RATE = 100 * MBIT;

  /** Needless compression costs far less time than missing compression. */
  private static final double ASSUMED_RATE = 10 * MBIT;

  /** The errors of fewer values do not average out, and their headers take much of the saving. */
  private static final long FEWEST_VALUES = 16_384;

  private static final double NEGLIGIBLE_SECONDS = 0.2;

  /** Error feedback makes up for a round's error only in later rounds. */
  private static final int FEWEST_ROUNDS = 5;

  /**
   * @param rate of the slowest site, in bytes per second; empty if it is unknown
   */
  public static CompressionChoice of(
      FederationPolicy policy, int sites, ModelOutline model, OptionalDouble rate) {
    if (policy.privacy().kind() == Protection.Kind.ENCRYPTED) {
      return new CompressionChoice(Level.FLOAT32, "the model is encrypted");
    }
    if (!MethodTerms.nameIn(policy.training()).isEmpty()) {
      return new CompressionChoice(Level.FLOAT32, "the run has a training.method");
    }
    long values = model.sentValues();
    double seconds = 2.0 * Float.BYTES * values / rate.orElse(ASSUMED_RATE);
    if (values < FEWEST_VALUES || seconds < NEGLIGIBLE_SECONDS) {
      String size = String.format(Locale.ROOT, "an update has only %,d values", values);
      return new CompressionChoice(
          Level.FLOAT32, values < FEWEST_VALUES ? size : size + ", which are sent quickly");
    }
    if (model.mayReadTable()) {
      return new CompressionChoice(
          Level.FLOAT32, "the first layer may read a table's columns in their own units");
    }
    if (model.trainsEmbedding()) {
      return new CompressionChoice(Level.INT16, "fewer bits cost a trained embedding accuracy");
    }
    boolean isFast = rate.orElse(0) >= FAST_RATE;
    // An exact masked value has 54 bits, which take longer than the grid even on loopback.
    if (isFast && policy.privacy().kind() != Protection.Kind.MASKED) {
      return new CompressionChoice(Level.INT16, "all sites have fast links");
    }
    String link =
        isFast ? "exact masked updates would take longer even on these fast links" : describe(rate);
    return obstacle(policy, sites)
        .map(key ->
            new CompressionChoice(Level.INT16, "fewer bits could cost accuracy with this " + key))
        .orElse(new CompressionChoice(Level.FEW_BITS, link));
  }

  private static String describe(OptionalDouble rate) {
    return rate.isEmpty()
        ? "the sites' rates are not known"
        : String.format(Locale.ROOT, "the slowest site has %.1f Mbit/s", rate.getAsDouble() / MBIT);
  }

  /** The key by which a run differs from the FedAvg on which few bits were measured. */
  private static Optional<String> obstacle(FederationPolicy policy, int sites) {
    AggregationPolicy aggregation = policy.aggregation();
    long rounds = policy.round().limit();
    return Stream.of(
            Map.entry("round.limit", rounds > 0 && rounds < FEWEST_ROUNDS),
            Map.entry("round.trigger", policy.round().trigger().mostStaleness() > 0),
            Map.entry("cohort.size", policy.cohort().size() < sites),
            Map.entry("schedule.blocks", policy.schedule().order() != StageSchedule.Order.WHOLE),
            Map.entry("noise.by", policy.training().noise() != null),
            Map.entry("aggregation.rule", !(aggregation.rule() instanceof WeightedMean)),
            Map.entry("aggregation.optimizer", !aggregation.optimizer().equals(new Sgd(1))),
            Map.entry("aggregation.clipping", aggregation.clipping().isOn()),
            Map.entry("aggregation.selection", aggregation.selection().isOn()))
        .filter(Map.Entry::getValue)
        .map(Map.Entry::getKey)
        .findFirst();
  }
}
