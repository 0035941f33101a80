// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Protection;
import anabranch.udf.aggregation.MagnitudeBounds;
import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Declaration;
import anabranch.udf.privacy.PrivacyDeclarations;
import anabranch.udf.round.method.FedComGate;
import anabranch.udf.round.method.TrainingMethod;
import anabranch.udf.round.trigger.RoundTrigger;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Stream;

/** What keys are that nobody has set, under a preset, a method, a protection or noise. */
final class ImpliedKeys {

  /** Published systems; {@code docs/presets.md} says where each leaves its paper. */
  enum Preset {
    AONO("protection.kind=encrypted", "round.trigger=fedbuff(3)", "round.quorum=2"),
    SAFER("protection.kind=masked", "encoding.preset=subsample(0.1)", "protection.bits=12"),
    FEDOPT_ASAD(
        "protection.kind=masked",
        "encoding.preset=subsample(0.1)",
        "noise.by=clients",
        "noise.honest=3",
        "model.max-exponent.parameters=4"),
    ESMFL("protection.kind=sealed", "training.method=admm"),
    MASKED_TOP_K(
        "protection.kind=masked",
        "encoding.index=smallest",
        "encoding.fraction=0.08",
        "encoding.group=4",
        "encoding.allocation=square-root",
        "encoding.error-feedback=true"),
    SAFER_TOP_BINARY(
        "protection.kind=masked", "encoding.preset=top-binary(0.1)", "round.max-samples=1"),
    FEDOPT_ENCRYPTED(
        "protection.kind=encrypted",
        "protection.slices=4",
        "noise.by=training",
        "noise.clip=4",
        "noise.epsilon=8");

    private final String[] keys;

    Preset(String... keys) {
      this.keys = keys;
    }
  }

  private static final String IMPLIED_BY = "by ";

  /** The keys that imply others. */
  private static final List<ConfigKey<?>> CAUSES =
      List.of(
          PrivacyKeys.PRESET,
          ScheduleKeys.SCHEDULE_PRESET,
          ClientKeys.TRAINING_METHOD,
          PrivacyKeys.NOISE_BY,
          PrivacyKeys.KIND);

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
    for (ScheduleKeys.Preset preset : ScheduleKeys.Preset.values()) {
      all.where(ScheduleKeys.SCHEDULE_PRESET, Optional.of(preset), preset.keys());
    }
    TrainingMethod method = all.value(ClientKeys.TRAINING_METHOD);
    if (method != null) {
      all.imply(ClientKeys.TRAINING_METHOD, settingsOf(method));
    }
    EncodingSettings preset = all.value(EncodingKeys.ENCODING_PRESET);
    if (method instanceof FedComGate && preset != null && preset.errorFeedback()) {
      // Not in suggests(): a further key would change the plan ids of runs with other presets.
      all.imply(ClientKeys.TRAINING_METHOD, List.of("encoding.error-feedback=false"));
    }
    if (preset != null && BoundedError.of(preset).isPresent()) {
      all.imply(EncodingKeys.ENCODING_PRESET, List.of("downlink.preset=" + preset.preset()));
    }
    if (preset != null && SharedLowRank.of(preset).isPresent()) {
      all.imply(
          EncodingKeys.ENCODING_PRESET,
          List.of(
              SharedLowRank.of(preset).orElseThrow().projects()
                  ? "downlink.preset=bounded-error(0.3)"
                  : "downlink.preset=bounded-error(0.1)",
              // Its ranges follow the updates, so masks need not narrow them.
              "model.max-exponent.parameters=" + MagnitudeBounds.DEFAULT_PARAMETERS));
    }
    all.noise();
    all.protection();
    return all.entries;
  }

  /**
   * Paths of the keys that are not set, but that an invalid key could have implied. Their defaults
   * may not be what the operator meant, so nothing should be concluded from them.
   */
  static Set<String> undetermined(ConfigValues values) {
    Set<String> paths = new HashSet<>();
    for (ConfigKey<?> cause : CAUSES) {
      List<String> candidates = values.has(cause) ? List.of() : validValues(cause.type());
      for (String candidate : candidates) {
        ConfigEntry assumed = new ConfigEntry(cause.path(), candidate, "");
        for (ConfigEntry entry : complete(Map.of(cause.path(), assumed)).values()) {
          keyAt(entry.path())
              .filter(key -> !values.isGiven(key) && !values.text(key).equals(entry.text()))
              .ifPresent(key -> paths.add(key.path()));
        }
      }
    }
    return paths;
  }

  /** The key that implied this one, if any did. */
  static Optional<ConfigKey<?>> causeOf(ConfigValues values, ConfigKey<?> key) {
    String origin = values.origin(key.path());
    return origin.startsWith(IMPLIED_BY)
        ? keyAt(origin.substring(IMPLIED_BY.length()))
        : Optional.empty();
  }

  static Optional<ConfigKey<?>> keyAt(String path) {
    return ConfigKeys.all().stream().filter(key -> key.path().equals(path)).findFirst();
  }

  /**
   * Everything that a method requires or suggests.
   *
   * @throws IllegalArgumentException if an entry is not a known key with a valid value
   */
  static List<String> declaredBy(TrainingMethod method) {
    List<String> settings = new ArrayList<>(TrainingMethod.requiredSettingsOf(method));
    settings.addAll(method.suggests());
    for (String setting : settings) {
      String[] parts = setting.split("=", 2);
      boolean valid =
          parts.length == 2
              && ConfigKeys.all().stream()
                  .anyMatch(key ->
                      key.isMap()
                          ? parts[0].startsWith(key.path() + ".")
                          : parts[0].equals(key.path()) && parsed(key, parts[1]) != null);
      if (!valid) {
        throw new IllegalArgumentException("'%s' is not a valid key=value".formatted(setting));
      }
    }
    return settings;
  }

  /** Whether a key was set explicitly, and not by default or by another key. */
  static boolean isSetByOperator(ConfigValues values, ConfigKey<?> key) {
    return values.isGiven(key) && !values.origin(key.path()).startsWith(IMPLIED_BY);
  }

  /** Nothing for a faulty plug-in, which {@link CompatibilityValidation} reports. */
  private static List<String> settingsOf(TrainingMethod method) {
    try {
      return declaredBy(method).stream()
          // It is the default, and would contradict every preset of the encoding.
          .filter(setting -> !setting.equals("encoding.reference=delta"))
          .toList();
    } catch (RuntimeException | LinkageError e) {
      return List.of();
    }
  }

  private void noise() {
    Optional<Noise.By> by = value(PrivacyKeys.NOISE_BY);
    if (by == null || by.isEmpty()) {
      return;
    }
    follow(PrivacyKeys.NOISE_BY, PrivacyDeclarations.of(by.get()));
    if (by.get() == Noise.By.JOB) {
      Double clip = value(PrivacyKeys.CLIP);
      imply(
          PrivacyKeys.NOISE_BY,
          List.of("aggregation.clipping=norm(%s)".formatted(clip == null ? 1 : clip)));
    }
  }

  private void protection() {
    Protection.Kind kind = value(PrivacyKeys.KIND);
    if (kind == null) {
      return;
    }
    follow(PrivacyKeys.KIND, PrivacyDeclarations.of(kind));
    if (needsSingleWords(this::value)) {
      where(
          PrivacyKeys.KIND,
          Protection.Kind.MASKED,
          "protection.bits=28",
          "model.max-exponent.parameters=0",
          // Only for rounds that cannot use the wide buffer encoding.
          "model.max-exponent.buffers=6");
    }
    where(PrivacyKeys.KIND, Protection.Kind.ENCRYPTED, "model.max-exponent.parameters=3");
    Long slices = value(PrivacyKeys.SLICES);
    // The noise of a client covers one round's change, and not a residual.
    if (kind == Protection.Kind.ENCRYPTED
        && slices != null
        && slices > 1
        && !Optional.of(Noise.By.CLIENTS).equals(value(PrivacyKeys.NOISE_BY))) {
      imply(PrivacyKeys.SLICES, List.of("encoding.error-feedback=true"));
    }
  }

  /**
   * Whether masks cannot use the wide encoding of parameters.
   *
   * @param values of the keys; null for one that is not given
   */
  static boolean needsSingleWords(Function<ConfigKey<?>, Object> values) {
    return values.apply(PrivacyKeys.BITS) instanceof Optional<?> bits && bits.isPresent()
        || Optional.of(Noise.By.JOB).equals(values.apply(PrivacyKeys.NOISE_BY))
        || values.apply(EncodingKeys.ENCODING_INDEX) instanceof Sparsification.Index index
            && index.listsElements()
        || values.apply(EncodingKeys.ENCODING_PRESET) instanceof EncodingSettings preset
            && (preset.sparsification().index().listsElements()
                || SharedLowRank.of(preset).isPresent());
  }

  /** Implies the settings that meet a feature's needs. */
  private void follow(ConfigKey<?> cause, Declaration feature) {
    if (feature.needs().contains(Capability.SAME_BLOCKS)) {
      imply(cause, List.of("training.memory=whole"));
    }
    if (feature.needs().contains(Capability.FIXED_NORM_LIMIT)) {
      imply(cause, List.of("aggregation.clipping=none"));
    }
    RoundTrigger trigger = value(RoundKeys.ROUND_TRIGGER);
    if (feature.needs().contains(Capability.ADDITIVE_STEP)
        && trigger != null
        && trigger.mostStaleness() > 0) {
      imply(cause, List.of("round.staleness.discount=constant"));
    }
  }

  private <T> void where(ConfigKey<T> cause, T value, String... keys) {
    if (value.equals(value(cause))) {
      imply(cause, List.of(keys));
    }
  }

  private void imply(ConfigKey<?> cause, List<String> settings) {
    for (String setting : settings) {
      String[] parts = setting.split("=", 2);
      boolean settled =
          parts[0].equals(EncodingKeys.ENCODING_PRESET.path())
              && EncodingKeys.AXES.stream().anyMatch(axis -> entries.containsKey(axis.path()));
      if (!settled) {
        entries.putIfAbsent(
            parts[0], new ConfigEntry(parts[0], parts[1], IMPLIED_BY + cause.path()));
      }
    }
  }

  private static List<String> validValues(ValueType<?> type) {
    if (type instanceof ValueType.Method<?> method) {
      return method.choices().all().stream().map(Choice::name).toList();
    }
    if (type instanceof ValueType.OrWord<?> optional) {
      return validValues(optional.type());
    }
    Class<? extends Enum<?>> words = ((ValueType.Choice<?>) type).type();
    return Stream.of(words.getEnumConstants()).map(ValueType.Choice::word).toList();
  }

  /** Null if it is not given, or not sound, which is told later. */
  private <T> T value(ConfigKey<T> key) {
    ConfigEntry entry = entries.get(key.path());
    return entry == null || entry.text() == null ? null : parsed(key, entry.text());
  }

  private static <T> T parsed(ConfigKey<T> key, String text) {
    try {
      return key.type().parse(text);
    } catch (IllegalArgumentException e) {
      return null;
    }
  }
}
