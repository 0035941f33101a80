// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Protection;
import anabranch.udf.round.method.TrainingMethod;
import anabranch.udf.round.trigger.RoundTrigger;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;

/** What keys are that nobody has set, under a preset, a method, a protection or noise. */
final class ImpliedKeys {

  /** Published systems; {@code docs/privacy.md} says where each leaves its paper. */
  enum Preset {
    AONO("protection.kind=encrypted", "round.trigger=fedbuff(3)", "round.quorum=2"),
    SAFER("protection.kind=masked", "encoding.preset=subsample(0.1)", "protection.bits=12"),
    FEDOPT_ASAD(
        "protection.kind=masked",
        "encoding.preset=subsample(0.1)",
        "noise.by=clients",
        "noise.honest=3",
        "model.max-exponent.parameters=4"),
    ESMFL("protection.kind=sealed", "training.method=admm");

    private final String[] keys;

    Preset(String... keys) {
      this.keys = keys;
    }
  }

  private static final String IMPLIED_BY = "by ";

  private final Map<String, ConfigEntry> entries;

  private ImpliedKeys(Map<String, ConfigEntry> given) {
    entries = new TreeMap<>(given);
  }

  /** What was given, and what follows from it; each of these has its cause as its origin. */
  static Map<String, ConfigEntry> complete(Map<String, ConfigEntry> given) {
    ImpliedKeys all = new ImpliedKeys(given);
    for (Preset preset : Preset.values()) {
      all.where(PrivacyKeys.PRESET, Optional.of(preset), preset.keys);
    }
    TrainingMethod method = all.value(ClientKeys.TRAINING_METHOD);
    if (method != null) {
      all.where(
          ClientKeys.TRAINING_METHOD,
          method,
          Stream.concat(MethodValidation.required(method).stream(), method.suggests().stream())
              // It is the default, and would contradict every preset of the encoding.
              .filter(key -> !key.equals("encoding.reference=delta"))
              .toArray(String[]::new));
    }
    Double clip = all.value(PrivacyKeys.CLIP);
    all.where(
        PrivacyKeys.NOISE_BY,
        Optional.of(Noise.By.JOB),
        "aggregation.clipping=norm(%s)".formatted(clip == null ? 1 : clip),
        "training.memory=whole");
    all.where(PrivacyKeys.NOISE_BY, Optional.of(Noise.By.CLIENTS), "training.memory=whole");
    all.where(
        PrivacyKeys.KIND,
        Protection.Kind.MASKED,
        "protection.bits=28",
        "model.max-exponent.parameters=0",
        // Only for rounds that cannot use the wide buffer encoding.
        "model.max-exponent.buffers=6",
        "aggregation.clipping=none",
        "training.memory=whole");
    all.where(
        PrivacyKeys.KIND,
        Protection.Kind.ENCRYPTED,
        "model.max-exponent.parameters=3",
        "aggregation.clipping=none",
        "training.memory=whole");
    RoundTrigger trigger = all.value(RoundKeys.ROUND_TRIGGER);
    if (trigger != null && trigger.mostStaleness() > 0) {
      all.where(PrivacyKeys.KIND, Protection.Kind.ENCRYPTED, "round.staleness.discount=constant");
    }
    return all.entries;
  }

  /** Whether a key was set explicitly, and not by default or by another key. */
  static boolean isSetByOperator(ConfigValues values, ConfigKey<?> key) {
    return values.isGiven(key) && !values.origin(key.path()).startsWith(IMPLIED_BY);
  }

  private <T> void where(ConfigKey<T> cause, T value, String... keys) {
    if (value.equals(value(cause))) {
      for (String key : keys) {
        String[] parts = key.split("=", 2);
        boolean settled =
            parts[0].equals(EncodingKeys.ENCODING_PRESET.path())
                && EncodingKeys.AXES.stream().anyMatch(axis -> entries.containsKey(axis.path()));
        if (!settled) {
          entries.putIfAbsent(
              parts[0], new ConfigEntry(parts[0], parts[1], IMPLIED_BY + cause.path()));
        }
      }
    }
  }

  /** Null if it is not given, or not sound, which is told later. */
  private <T> T value(ConfigKey<T> key) {
    ConfigEntry entry = entries.get(key.path());
    try {
      return entry == null || entry.text() == null ? null : key.type().parse(entry.text());
    } catch (IllegalArgumentException e) {
      return null;
    }
  }
}
