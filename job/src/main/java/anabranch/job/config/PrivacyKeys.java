// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.job.config.ValueType.Choice;
import anabranch.job.config.ValueType.Decimal;
import anabranch.job.config.ValueType.DurationRange;
import anabranch.job.config.ValueType.OrWord;
import anabranch.job.config.ValueType.Text;
import anabranch.job.config.ValueType.Toggle;
import anabranch.job.config.ValueType.WholeNumber;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Openers;
import anabranch.protocol.message.Protection;
import anabranch.protocol.privacy.MaskWords;
import anabranch.udf.aggregation.MagnitudeBounds;
import anabranch.udf.privacy.PrivacyPolicy;
import anabranch.udf.round.clipping.Clipping;
import java.time.Duration;
import java.util.Optional;

/** Who may see updates, and which noise hides what. */
final class PrivacyKeys {

  static final KeyTable TABLE = new KeyTable();

  private static final Decimal MODERATE =
      new Decimal(value -> value >= 0.001 && value <= 1000, "a number from 0.001 to 1000");

  static final ConfigKey<Optional<ImpliedKeys.Preset>> PRESET =
      TABLE.key(
          "privacy.preset",
          new OrWord<>("none", new Choice<>(ImpliedKeys.Preset.class)),
          "none",
          "Defaults that follow a [published system](presets.md#published-systems).");
  static final ConfigKey<Protection.Kind> KIND =
      TABLE.key(
          "protection.kind",
          new Choice<>(Protection.Kind.class),
          "plain",
          "Who can read updates: `masked` is secure aggregation, and `encrypted` is"
              + " homomorphic encryption. See [privacy](privacy.md).");
  static final ConfigKey<Protection.Scheme> SCHEME =
      TABLE.key(
          "protection.scheme",
          new Choice<>(Protection.Scheme.class),
          "unmasking-servers",
          "How `masked` sums are [unmasked](secure-aggregation.md#two-schemes). A submitted run"
              + " defaults to `between-sites` if the server has no unmasking servers.");
  static final ConfigKey<Optional<String>> JOB_KEY =
      TABLE.key(
          "protection.job-key",
          new OrWord<>("none", Text.of("[0-9a-f]{64}", "64 hexadecimal digits")),
          "none",
          "The job's public key from `keys new`, for `sealed` and `masked`.");
  static final ConfigKey<Optional<String>> KEY_FILE =
      TABLE.key(
          "protection.key-file",
          new OrWord<>("none", Text.of("\\S.*", "a path")),
          "none",
          "The job's private key file, on every TaskManager.");
  static final ConfigKey<Optional<String>> OPENERS =
      TABLE.key(
          "protection.openers",
          new OrWord<>("none", Text.of("\\S+", "public keys")),
          "none",
          "The unmasking servers' public keys from `keys openers`.");
  static final ConfigKey<Optional<Long>> BITS =
      TABLE.key(
          "protection.bits",
          new OrWord<>("none", new WholeNumber(8, 31)),
          "none",
          "bits",
          "Bits per masked value, for [smaller uploads in a fixed range](secure-aggregation.md#single-words)."
              + " Without masking, it rounds sums in the same way.");
  static final ConfigKey<MaskWords> WORDS =
      TABLE.key(
          "protection.words",
          new Choice<>(MaskWords.class),
          "wide",
          "With masks between sites, `scaled` sends large tensors in"
              + " [16 bits per value](secure-aggregation.md#scaled-words).");
  static final ConfigKey<Long> SLICES =
      TABLE.key(
          "protection.slices",
          new WholeNumber(1, 64),
          "1",
          "slices",
          "For `encrypted`: a round uploads and downloads one of this many"
              + " [slices](secure-aggregation.md#slices-of-an-encrypted-model) of the"
              + " parameters.");
  static final ConfigKey<Duration> OPENING_DEADLINE =
      TABLE.key(
          "protection.opening-deadline",
          new DurationRange(Duration.ofSeconds(1), Duration.ofDays(30)),
          "1min",
          "Time that unmasking servers have to answer, from when the request is readable. Unless you set it,"
              + " their uploads extend it up to `round.max-deadline`.");
  static final ConfigKey<Optional<Noise.By>> NOISE_BY =
      TABLE.key(
          "noise.by",
          new OrWord<>("none", new Choice<>(Noise.By.class)),
          "none",
          "Who adds noise for [differential privacy](privacy.md#noise).");
  static final ConfigKey<Double> MULTIPLIER =
      TABLE.key(
          "noise.multiplier",
          MODERATE,
          "1.0",
          "Standard deviation of the noise, as a multiple of `noise.clip`.");
  static final ConfigKey<Double> CLIP =
      TABLE.key(
          "noise.clip",
          MODERATE,
          "1.0",
          "L2 clipping norm of an update, or of a per-sample gradient with `noise.by:"
              + " training`.");
  static final ConfigKey<Boolean> ADAPTIVE =
      TABLE.key(
          "noise.adaptive",
          new Toggle(),
          "false",
          "Let the clipping norm follow the median update norm, up to `noise.clip` (arXiv"
              + " 1905.03871).");
  static final ConfigKey<Long> HONEST =
      TABLE.key(
          "noise.honest",
          new WholeNumber(1, 1_000_000),
          "1",
          "clients",
          "Number of sites in a hidden sum that are trusted to add their share of the"
              + " noise. 1 is local DP.");
  static final ConfigKey<Double> EPSILON =
      TABLE.key(
          "noise.epsilon", Decimal.atLeast(0), "0.0", "Privacy budget per site; 0 means no limit.");
  static final ConfigKey<Double> DELTA =
      TABLE.key(
          "noise.delta",
          new Decimal(delta -> delta > 0 && delta < 1, "a number between 0 and 1"),
          "0.00001",
          "δ of the (ε, δ) guarantee.");
  static final ConfigKey<Long> LOST_ROUNDS =
      TABLE.key(
          "noise.lost-rounds",
          new WholeNumber(0, 1_000_000),
          "0",
          "rounds",
          "Rounds that every site is charged in addition. The server sets this for a submitted run"
              + " after a [restore](backup.md#submitted-runs).");

  private PrivacyKeys() {}

  /** Null for none. */
  static Noise noise(ConfigValues values) {
    return values
        .get(NOISE_BY)
        .map(by ->
            new Noise(
                by,
                values.get(MULTIPLIER),
                values.get(CLIP),
                Math.toIntExact(values.get(HONEST)),
                values.get(EPSILON),
                values.get(DELTA)))
        .orElse(null);
  }

  static PrivacyPolicy policy(ConfigValues values) {
    Protection.Kind kind = values.get(KIND);
    Clipping clipping = values.get(RoundKeys.AGGREGATION_CLIPPING);
    double clip =
        kind.hides() && clipping.isOn() && clipping.isFixed()
            ? clipping.limit(1, Double.POSITIVE_INFINITY)
            : 0;
    return new PrivacyPolicy(
        new Protection(
            kind,
            values.get(JOB_KEY).orElse(""),
            values.get(OPENERS).map(Openers::parse).orElse(null),
            Math.toIntExact(values.get(BITS).orElse(0L)),
            clip,
            0),
        values.get(KEY_FILE).orElse(null),
        openingDeadline(values),
        values.get(ADAPTIVE),
        kind.hides() ? bufferMaxExponent(values) : null,
        kind == Protection.Kind.MASKED && !values.isGiven(OPENING_DEADLINE)
            ? values.get(RoundKeys.ROUND_MAX_DEADLINE).orElse(null)
            : null,
        values.get(LOST_ROUNDS));
  }

  private static Duration openingDeadline(ConfigValues values) {
    return values.get(RoundKeys.ROUND_WAIT_FOR_QUORUM) && !values.isGiven(OPENING_DEADLINE)
        ? RoundKeys.maxDeadline(values)
        : values.get(OPENING_DEADLINE);
  }

  /** Returns null unless the operator has bounded the buffers. */
  private static Integer bufferMaxExponent(ConfigValues values) {
    int exponent = Math.toIntExact(values.get(FederationKeys.MODEL_MAX_EXPONENT_BUFFERS));
    return ImpliedKeys.isSetByOperator(values, FederationKeys.MODEL_MAX_EXPONENT_BUFFERS)
            && exponent != MagnitudeBounds.DEFAULT_BUFFERS
        ? exponent
        : null;
  }
}
