// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.F32;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.codec.Transformation;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Openers;
import anabranch.protocol.message.Protection.Kind;
import anabranch.protocol.privacy.Masks;
import anabranch.protocol.privacy.PrivacyLoss;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.rule.WeightedMean;
import anabranch.udf.privacy.PrivacyPolicy;
import anabranch.udf.round.clipping.ByNorm;
import anabranch.udf.round.clipping.Clipping;
import anabranch.udf.round.staleness.Constant;
import anabranch.udf.round.trigger.RoundTrigger;
import anabranch.udf.stage.StageSchedule;
import java.util.List;
import java.util.Optional;
import java.util.function.BiConsumer;

/** Finds what would undo a protection or noise, or cannot work under them. */
final class PrivacyValidation {

  /** Standard deviations that noise stays within. */
  private static final int DEVIATIONS = 9;

  private static final long FINE_BITS = 28;

  private final ConfigValues values;
  private final BiConsumer<ConfigKey<?>, String> report;
  private final Kind kind;
  private final Noise noise;
  private final EncodingSettings encoding;
  private final RoundTrigger trigger;

  /** The setting whose demands are looked at. */
  private ConfigKey<?> cause = PrivacyKeys.KIND;

  private PrivacyValidation(ConfigValues values, BiConsumer<ConfigKey<?>, String> report) {
    this.values = values;
    this.report = report;
    this.kind = values.get(PrivacyKeys.KIND);
    this.noise = PrivacyKeys.noise(values);
    this.encoding = EncodingChoice.of(values);
    this.trigger = values.get(RoundKeys.ROUND_TRIGGER);
  }

  /** Reports contradictions, once every key is sound for itself: they concern most of them. */
  static void find(ConfigValues values, BiConsumer<ConfigKey<?>, String> report) {
    if (values.has(ConfigKeys.all().toArray(ConfigKey<?>[]::new)) && hasEncoding(values)) {
      PrivacyValidation validation = new PrivacyValidation(values, report);
      validation.keys();
      validation.protection();
      validation.noise();
    }
  }

  /** Axes that contradict each other are told of elsewhere. */
  private static boolean hasEncoding(ConfigValues values) {
    try {
      EncodingChoice.of(values);
      return true;
    } catch (IllegalArgumentException e) {
      return false;
    }
  }

  private void require(boolean sound, ConfigKey<?> key, String reason) {
    if (!sound) {
      report.accept(
          key, "does not go with %s %s: %s".formatted(cause.path(), values.text(cause), reason));
    }
  }

  private void keys() {
    for (ConfigKey<Optional<String>> key : List.of(PrivacyKeys.JOB_KEY, PrivacyKeys.KEY_FILE)) {
      require(
          values.get(key).isPresent() == kind.seals(),
          key,
          kind.seals() ? "'./anabranch keys new' makes the job's key" : "nothing is sealed");
    }
    require(
        values.get(PrivacyKeys.OPENERS).isPresent() == (kind == Kind.MASKED),
        PrivacyKeys.OPENERS,
        kind == Kind.MASKED ? "'./anabranch keys openers' makes their keys" : "nothing is masked");
    try {
      values.get(PrivacyKeys.OPENERS).ifPresent(Openers::parse);
    } catch (IllegalArgumentException e) {
      report.accept(
          PrivacyKeys.OPENERS, "is not what './anabranch keys openers' prints: " + e.getMessage());
    }
    int most =
        PrivacyPolicy.mostContributors(Math.toIntExact(values.get(PrivacyKeys.BITS).orElse(0L)));
    if (values.get(RoundKeys.COHORT_SIZE) > most) {
      report.accept(
          RoundKeys.COHORT_SIZE,
          "is more than the %d updates that a sum of protection.bits %s takes"
              .formatted(most, values.text(PrivacyKeys.BITS)));
    }
  }

  /** What holds wherever only the sum of a round may count. */
  private void sumAlone() {
    Sparsification.Index index = encoding.sparsification().index();
    requireOfEncoding(
        index == Sparsification.Index.DENSE || index == Sparsification.Index.SEEDED,
        EncodingKeys.ENCODING_INDEX,
        "positions that a client chooses tell of its data; subsample(p) has the same for all");
    requireOfEncoding(
        !encoding.errorFeedback(),
        EncodingKeys.ENCODING_ERROR_FEEDBACK,
        "error feedback carries one client's update into later sums");
    requireOfEncoding(
        encoding.reference() == Reference.DELTA,
        EncodingKeys.ENCODING_REFERENCE,
        "only changes are bounded and added up");
    require(
        values.get(RoundKeys.AGGREGATION_RULE) instanceof WeightedMean,
        RoundKeys.AGGREGATION_RULE,
        "it needs more than the sum of the updates");
    require(
        !values.get(RoundKeys.AGGREGATION_SELECTION).isOn(),
        RoundKeys.AGGREGATION_SELECTION,
        "it looks at single updates");
    require(
        !values.get(OperationKeys.REPORT_SIMILARITY),
        OperationKeys.REPORT_SIMILARITY,
        "it looks at single updates");
    require(
        values.get(RoundKeys.COHORT_SAMPLING).firstInnovation() == null,
        RoundKeys.COHORT_SAMPLING,
        "whether a client sends tells of its data");
    require(
        trigger.mostStaleness() == 0 || index == Sparsification.Index.DENSE,
        RoundKeys.ROUND_TRIGGER,
        "updates for earlier plans have other positions");
  }

  private void requireOfEncoding(boolean sound, ConfigKey<?> axis, String reason) {
    require(sound, values.isGiven(axis) ? axis : EncodingKeys.ENCODING_PRESET, reason);
  }

  private void protection() {
    if (!kind.hides()) {
      return;
    }
    sumAlone();
    requireOfEncoding(
        encoding.quantization().code() instanceof F32,
        EncodingKeys.ENCODING_VALUE,
        "values travel as whole numbers");
    Clipping clipping = values.get(RoundKeys.AGGREGATION_CLIPPING);
    require(
        !clipping.isOn() || clipping.isFixed(),
        RoundKeys.AGGREGATION_CLIPPING,
        "the job cannot measure updates; clients apply a fixed norm(…) themselves");
    if (kind == Kind.MASKED) {
      require(
          values.get(PrivacyKeys.BITS).isPresent(), PrivacyKeys.BITS, "a masked value has 8 to 31");
      require(
          trigger.mostStaleness() == 0, RoundKeys.ROUND_TRIGGER, "openers unmask one sum a plan");
      require(
          RoundKeys.quorum(values) >= Masks.FEWEST_CONTRIBUTORS,
          RoundKeys.ROUND_QUORUM,
          "in a sum of fewer than 3 a client finds another's update");
    } else {
      encrypted();
    }
  }

  private void encrypted() {
    String blind = "the job cannot read the model, and only adds to it";
    requireOfEncoding(
        encoding.sparsification().index() != Sparsification.Index.SEEDED,
        EncodingKeys.ENCODING_INDEX,
        "ciphertext is dense");
    requireOfEncoding(
        encoding.transformation().equals(Transformation.NONE),
        EncodingKeys.ENCODING_TRANSFORM,
        blind);
    require(
        values.get(RoundKeys.AGGREGATION_OPTIMIZER).equals(new Sgd(1)),
        RoundKeys.AGGREGATION_OPTIMIZER,
        blind);
    require(
        values.get(DownlinkKeys.DOWNLINK_PRESET).isEmpty(), DownlinkKeys.DOWNLINK_PRESET, blind);
    require(
        values.get(ScheduleKeys.SCHEDULE_BLOCKS) != StageSchedule.Order.FREEZE,
        ScheduleKeys.SCHEDULE_BLOCKS,
        blind);
    require(values.get(RoundKeys.AVERAGE_DECAY) == 0, RoundKeys.AVERAGE_DECAY, blind);
    require(noise == null || noise.by() != Noise.By.JOB, PrivacyKeys.NOISE_BY, blind);
    require(trigger.mixing() == 0, RoundKeys.ROUND_TRIGGER, blind);
    require(
        trigger.mostStaleness() == 0
            || values.get(RoundKeys.ROUND_STALENESS_DISCOUNT) instanceof Constant,
        RoundKeys.ROUND_STALENESS_DISCOUNT,
        blind);
    require(values.get(PrivacyKeys.BITS).isEmpty(), PrivacyKeys.BITS, "the cipher has its own");
    require(
        RoundKeys.quorum(values) >= 2,
        RoundKeys.ROUND_QUORUM,
        "a version of one update shows it to all clients");
  }

  private void noise() {
    cause = PrivacyKeys.NOISE_BY;
    if (noise == null) {
      for (ConfigKey<?> key :
          List.of(
              PrivacyKeys.MULTIPLIER,
              PrivacyKeys.CLIP,
              PrivacyKeys.ADAPTIVE,
              PrivacyKeys.HONEST,
              PrivacyKeys.EPSILON,
              PrivacyKeys.DELTA)) {
        require(values.differing(key).isEmpty(), key, "nobody adds any");
      }
      return;
    }
    require(
        values.get(RoundKeys.EVALUATION_EVERY) == 0,
        RoundKeys.EVALUATION_EVERY,
        "no noise covers what clients measure");
    require(
        !values.get(PrivacyKeys.ADAPTIVE) || noise.by() == Noise.By.JOB && !kind.hides(),
        PrivacyKeys.ADAPTIVE,
        "it takes a job that sees the norms and adds the noise");
    require(
        noise.honest() == 1
            || noise.by() == Noise.By.CLIENTS
                && kind == Kind.MASKED
                && noise.honest() <= RoundKeys.quorum(values),
        PrivacyKeys.HONEST,
        "clients share noise only in a masked sum, and at most round.quorum of them");
    if (!noise.protectsClients()) {
      require(
          !values.get(ClientKeys.TRAINING_MASK_ABSENT_LABELS),
          ClientKeys.TRAINING_MASK_ABSENT_LABELS,
          "one record would change the gradients of all others");
      for (ConfigKey<Double> weight : ConfigValidation.OF_THE_WEIGHTS) {
        require(values.get(weight) == 0, weight, "in nHSIC the samples of a batch meet");
      }
      return;
    }
    if (!kind.hides()) {
      sumAlone();
    }

    require(
        PrivacyLoss.ofRelease(noise.multiplier()).isWithin(noise.epsilon(), noise.delta()),
        PrivacyKeys.EPSILON,
        "one round costs more at this noise.multiplier");
    double greatest =
        noise.clip() * (1 + DEVIATIONS * noise.multiplier() / Math.sqrt(noise.honest()));
    if (noise.by() == Noise.By.JOB) {
      requireOfEncoding(
          encoding.transformation().transform() != Transformation.Transform.LOW_RANK,
          EncodingKeys.ENCODING_TRANSFORM,
          "a norm of elements does not bound the factor that gets the noise");
      require(
          values.get(RoundKeys.AGGREGATION_CLIPPING).equals(new ByNorm(noise.clip())),
          RoundKeys.AGGREGATION_CLIPPING,
          "noise.clip takes its place");
      require(
          kind.hides() || values.get(PrivacyKeys.BITS).isEmpty(),
          PrivacyKeys.BITS,
          "rounding would lengthen what was clipped");
      require(
          values.get(PrivacyKeys.BITS).orElse(FINE_BITS) >= FINE_BITS,
          PrivacyKeys.BITS,
          "values are cut towards 0, and little is left of them with fewer than " + FINE_BITS);
      // Under masks it is added to the open sum, which has all 64 bits.
      greatest = kind.hides() ? 0 : greatest;
    } else {
      requireOfEncoding(
          kind.hides() || encoding.quantization().code() instanceof F32,
          EncodingKeys.ENCODING_VALUE,
          "noised values travel as float32");
    }
    require(
        greatest
            <= Math.scalb(
                1.0, Math.toIntExact(values.get(FederationKeys.MODEL_MAX_EXPONENT_PARAMETERS))),
        FederationKeys.MODEL_MAX_EXPONENT_PARAMETERS,
        "values with their noise need %d".formatted(Math.getExponent(greatest) + 1));
  }
}
