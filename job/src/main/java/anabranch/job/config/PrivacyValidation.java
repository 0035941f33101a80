// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static anabranch.job.config.FederationKeys.MODEL_MAX_EXPONENT_PARAMETERS;
import static anabranch.job.config.PrivacyKeys.ADAPTIVE;
import static anabranch.job.config.PrivacyKeys.BITS;
import static anabranch.job.config.PrivacyKeys.CLIP;
import static anabranch.job.config.PrivacyKeys.DELTA;
import static anabranch.job.config.PrivacyKeys.EPSILON;
import static anabranch.job.config.PrivacyKeys.HONEST;
import static anabranch.job.config.PrivacyKeys.KIND;
import static anabranch.job.config.PrivacyKeys.LOST_ROUNDS;
import static anabranch.job.config.PrivacyKeys.MULTIPLIER;
import static anabranch.job.config.PrivacyKeys.NOISE_BY;
import static anabranch.job.config.PrivacyKeys.OPENERS;
import static anabranch.job.config.PrivacyKeys.SCHEME;

import anabranch.protocol.message.Noise.By;
import anabranch.protocol.message.Openers;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.Protection.Kind;
import anabranch.protocol.privacy.MaskWords;
import anabranch.protocol.privacy.Masks;
import anabranch.protocol.privacy.PrivacyLoss;
import anabranch.protocol.privacy.ScaledWords;
import anabranch.udf.choice.Capability;
import anabranch.udf.privacy.PrivacyPolicy;
import anabranch.udf.round.clipping.Clipping;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/** Checks the keys and numeric parameters of a protection and of differential privacy. */
final class PrivacyValidation {

  /** Standard deviations that noise stays within. */
  private static final int DEVIATIONS = 9;

  private static final long FINE_BITS = 28;

  private final Checks checks;

  private PrivacyValidation(Checks checks) {
    this.checks = checks;
  }

  static void find(Checks checks) {
    PrivacyValidation validation = new PrivacyValidation(checks);
    validation.keys();
    validation.protection();
    validation.scheme();
    validation.words();
    validation.slices();
    validation.noiseParameters();
    validation.noiseByJob();
    validation.noiseSize();
  }

  private void keys() {
    for (ConfigKey<Optional<String>> key : List.of(PrivacyKeys.JOB_KEY, PrivacyKeys.KEY_FILE)) {
      keyMaterial(key, () -> kind().seals(), "'anabranch keys new'");
    }
    if (!checks.ifKnown(this::masksBetweenSites).orElse(false)) {
      keyMaterial(
          OPENERS,
          () -> kind() == Kind.MASKED,
          "'anabranch keys openers', or set protection.scheme to between-sites");
    }
    try {
      checks.ifKnown(() -> checks.get(OPENERS).map(Openers::parse));
    } catch (IllegalArgumentException e) {
      checks.report(OPENERS, "is not what 'anabranch keys openers' prints: " + e.getMessage());
    }
  }

  private void keyMaterial(ConfigKey<Optional<String>> key, BooleanSupplier needed, String remedy) {
    refuse(
        key,
        KIND,
        () -> needed.getAsBoolean() && checks.get(key).isEmpty(),
        "a key is required. Create one with " + remedy);
    refuse(
        key,
        KIND,
        () -> !needed.getAsBoolean() && checks.get(key).isPresent(),
        "this key would not be used. Remove it, or change protection.kind");
  }

  private void protection() {
    checks.refuse(
        RoundKeys.COHORT_SIZE,
        () -> checks.get(RoundKeys.COHORT_SIZE) > mostContributors(),
        () ->
            checks.get(BITS).isEmpty()
                ? "is more than the %d updates that a masked sum can hold. Lower it"
                    .formatted(mostContributors())
                : "is more than the %d updates that a sum of %s can hold. Lower it, or raise protection.bits"
                    .formatted(mostContributors(), checks.named(BITS)));
    refuse(
        BITS,
        KIND,
        () ->
            kind() == Kind.MASKED
                && checks.get(BITS).isEmpty()
                && ImpliedKeys.needsSingleWords(checks::get),
        "masked values have a fixed width with this encoding or noise. Set protection.bits to a number from 8 to 31");
    refuse(
        BITS,
        KIND,
        () -> kind() == Kind.ENCRYPTED && checks.get(BITS).isPresent(),
        "the cipher determines the precision. Remove protection.bits");
    refuse(
        RoundKeys.ROUND_QUORUM,
        KIND,
        () -> kind() == Kind.MASKED && checks.quorum() < Masks.FEWEST_CONTRIBUTORS,
        "in a sum of fewer than 3 updates, one client can compute another's."
            + " Set round.quorum to at least 3");
    refuse(
        RoundKeys.ROUND_QUORUM,
        KIND,
        () -> kind() == Kind.ENCRYPTED && checks.quorum() < 2,
        "a version of one update reveals it to all clients. Set round.quorum to at least 2");
  }

  private boolean masksBetweenSites() {
    return kind() == Kind.MASKED && checks.get(SCHEME) == Protection.Scheme.BETWEEN_SITES;
  }

  private void scheme() {
    refuse(
        SCHEME,
        KIND,
        () -> kind() != Kind.MASKED && checks.differs(SCHEME),
        "there are no masks. Remove protection.scheme, or set protection.kind to masked");
    refuse(
        OPENERS,
        SCHEME,
        () -> masksBetweenSites() && checks.get(OPENERS).isPresent(),
        "no unmasking server would be asked. Remove one of the two keys");
    refuse(
        PrivacyKeys.OPENING_DEADLINE,
        SCHEME,
        () -> masksBetweenSites() && checks.differs(PrivacyKeys.OPENING_DEADLINE),
        "no unmasking server would be asked. Remove protection.opening-deadline");
    String whole =
        "these masks cancel only in the sum of all selected sites. %s, or use unmasking servers";
    refuse(
        RoundKeys.ROUND_QUORUM,
        SCHEME,
        () -> masksBetweenSites() && checks.quorum() < checks.get(RoundKeys.COHORT_SIZE),
        whole.formatted("Set round.quorum to cohort.size"));
    refuse(
        RoundKeys.COHORT_OVER_SELECTION,
        SCHEME,
        () -> masksBetweenSites() && checks.get(RoundKeys.COHORT_OVER_SELECTION) > 1,
        whole.formatted("Remove cohort.over-selection"));
  }

  private void words() {
    BooleanSupplier isScaled = () -> checks.get(PrivacyKeys.WORDS) == MaskWords.SCALED;
    checks.refuse(
        PrivacyKeys.WORDS,
        () -> isScaled.getAsBoolean() && !masksBetweenSites(),
        () ->
            "needs masks between sites. Remove it, or set protection.kind to masked and protection.scheme to between-sites");
    checks.refuse(
        PrivacyKeys.WORDS,
        () ->
            isScaled.getAsBoolean()
                && masksBetweenSites()
                && ImpliedKeys.needsSingleWords(checks::get),
        () ->
            "cannot be combined with protection.bits, a sparse or shared encoding, or noise.by: job. Remove one of them");
    refuse(
        PrivacyKeys.WORDS,
        RoundKeys.COHORT_SIZE,
        () -> isScaled.getAsBoolean() && checks.get(RoundKeys.COHORT_SIZE) > ScaledWords.MAX_SITES,
        "16 bits are too coarse for a sum of more than %d sites. Remove protection.words"
            .formatted(ScaledWords.MAX_SITES));
  }

  private void slices() {
    refuse(
        PrivacyKeys.SLICES,
        KIND,
        () -> checks.get(PrivacyKeys.SLICES) > 1 && kind() != Kind.ENCRYPTED,
        "only an encrypted model has slices. Remove protection.slices, and use encoding.preset");
    refuse(
        RoundKeys.AGGREGATION_CLIPPING,
        PrivacyKeys.SLICES,
        () ->
            checks.get(PrivacyKeys.SLICES) > 1
                && checks.errorFeedback()
                && checks.get(RoundKeys.AGGREGATION_CLIPPING).isOn(),
        "a slice holds the deltas of several rounds. Set aggregation.clipping to none");
  }

  private void noiseParameters() {
    for (ConfigKey<?> key :
        List.of(MULTIPLIER, CLIP, ADAPTIVE, HONEST, EPSILON, DELTA, LOST_ROUNDS)) {
      checks.refuse(
          key,
          () -> checks.get(NOISE_BY).isEmpty() && checks.differs(key),
          "requires differential privacy. Set noise.by to job, clients or training, or remove this key");
    }
    refuse(
        ADAPTIVE,
        NOISE_BY,
        () -> checks.get(ADAPTIVE) && (noiseBy(By.CLIENTS) || noiseBy(By.TRAINING)),
        "only the job can adapt the clip. Set noise.by to job, or noise.adaptive to false");
    refuse(
        HONEST,
        NOISE_BY,
        () ->
            checks.get(HONEST) > 1
                && checks.get(NOISE_BY).isPresent()
                && (!noiseBy(By.CLIENTS)
                    || kind() != Kind.MASKED
                    || checks.get(HONEST) > checks.quorum()),
        "clients share noise only in a masked sum, and at most round.quorum of them."
            + " Lower noise.honest, or use noise.by clients with protection.kind masked");
  }

  private void noiseByJob() {
    refuse(
        RoundKeys.AGGREGATION_CLIPPING,
        NOISE_BY,
        () -> noiseBy(By.JOB) && !clipsAt(checks.get(CLIP)),
        "updates are clipped at noise.clip. Remove aggregation.clipping");
    refuse(
        BITS,
        NOISE_BY,
        () -> noiseBy(By.JOB) && checks.get(BITS).isPresent() && !kind().hides(),
        "rounding could lengthen a clipped update. Remove protection.bits");
    refuse(
        BITS,
        NOISE_BY,
        () -> noiseBy(By.JOB) && checks.get(BITS).orElse(FINE_BITS) < FINE_BITS && kind().hides(),
        "values are truncated toward 0, which loses most of the update. Set protection.bits to at least "
            + FINE_BITS);
  }

  private void noiseSize() {
    refuse(
        EPSILON,
        NOISE_BY,
        () ->
            (noiseBy(By.JOB) || noiseBy(By.CLIENTS))
                && !PrivacyLoss.ofRelease(checks.get(MULTIPLIER))
                    .isWithin(checks.get(EPSILON), checks.get(DELTA)),
        "one round costs more than this budget. Raise noise.epsilon or noise.multiplier");
    checks.refuse(
        MODEL_MAX_EXPONENT_PARAMETERS,
        // Under masks the job adds its noise to the unmasked sum, which has all 64 bits.
        () ->
            (noiseBy(By.CLIENTS) || noiseBy(By.JOB) && !kind().hides())
                && largestNoisyValue()
                    > Math.scalb(1.0, Math.toIntExact(checks.get(MODEL_MAX_EXPONENT_PARAMETERS))),
        () ->
            "is too small for values with the noise of %s. Set it to at least %d"
                .formatted(checks.named(NOISE_BY), Math.getExponent(largestNoisyValue()) + 1));
  }

  private double largestNoisyValue() {
    return checks.get(CLIP)
        * (1 + DEVIATIONS * checks.get(MULTIPLIER) / Math.sqrt(checks.get(HONEST)));
  }

  private boolean clipsAt(double norm) {
    Clipping clipping = checks.get(RoundKeys.AGGREGATION_CLIPPING);
    return clipping.isOn()
        && !Clipping.declarationOf(clipping).rulesOut().contains(Capability.FIXED_NORM_LIMIT)
        && clipping.limit(1, Double.POSITIVE_INFINITY) == norm;
  }

  private int mostContributors() {
    return PrivacyPolicy.mostContributors(kind(), Math.toIntExact(checks.get(BITS).orElse(0L)));
  }

  private Kind kind() {
    return checks.get(KIND);
  }

  private boolean noiseBy(By by) {
    return checks.get(NOISE_BY).equals(Optional.of(by));
  }

  private void refuse(
      ConfigKey<?> key, ConfigKey<?> cause, BooleanSupplier condition, String explanation) {
    checks.refuse(
        key,
        condition,
        "cannot be combined with %s: %s".formatted(checks.named(cause), explanation));
  }
}
