// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static anabranch.job.config.ClientKeys.TRAINING_METHOD;

import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.message.Protection;
import anabranch.udf.choice.Capability;
import anabranch.udf.round.method.TrainingMethod;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/** Finds the pairs of settings in which one needs what the other rules out. */
final class CompatibilityValidation {

  private record Conflict(DeclaredSetting first, DeclaredSetting second) {}

  private final Checks checks;

  /** Each pair of the operator's keys gets one error, however many reasons there are. */
  private final Set<Set<ConfigKey<?>>> reported = new HashSet<>();

  private CompatibilityValidation(Checks checks) {
    this.checks = checks;
  }

  static void find(Checks checks) {
    CompatibilityValidation validation = new CompatibilityValidation(checks);
    validation.requiredSettings();
    validation.capabilities();
    SparseMaskingValidation.find(checks);
    LowRankValidation.find(checks);
  }

  private void capabilities() {
    List<DeclaredSetting> settings = DeclaredSettings.of(checks);
    Stream.Builder<Conflict> conflicts = Stream.builder();
    for (int i = 0; i < settings.size(); i++) {
      for (DeclaredSetting later : settings.subList(i + 1, settings.size())) {
        if (settings.get(i).declaration().conflictsWith(later.declaration())) {
          conflicts.add(new Conflict(settings.get(i), later));
        }
      }
    }
    // A conflict between the operator's own keys is clearer than one between keys that they imply.
    conflicts
        .build()
        .sorted((one, other) -> Boolean.compare(isImplied(one), isImplied(other)))
        .filter(conflict -> isNew(conflict.first().key(), conflict.second().key()))
        .forEach(this::report);
  }

  private void report(Conflict conflict) {
    boolean swap =
        !checks.isGiven(conflict.first().key()) && checks.isGiven(conflict.second().key());
    DeclaredSetting here = swap ? conflict.second() : conflict.first();
    DeclaredSetting other = swap ? conflict.first() : conflict.second();
    boolean needsHere = other.declaration().unmetWith(here.declaration()).isEmpty();
    DeclaredSetting needing = needsHere ? here : other;
    Capability capability =
        needing.declaration().unmetWith((needsHere ? other : here).declaration()).get(0);
    String first = remedy(here, other);
    checks.report(
        here.key(),
        "cannot be combined with %s%s: %s%s requires %s. %s, or %s%s"
            .formatted(
                checks.named(other.key()),
                checks.impliedBy(other.key()).map(by -> " (set by " + by.path() + ")").orElse(""),
                checks.named(needing.key()),
                needing.condition().isEmpty() ? "" : " with " + needing.condition(),
                capability.description(),
                Character.toUpperCase(first.charAt(0)) + first.substring(1),
                remedy(other, here),
                sparseAlternative(conflict)));
  }

  /** A user who asked for a sparse preset wants less traffic, which the remedies would give up. */
  private String sparseAlternative(Conflict conflict) {
    if (conflict.first().key() != EncodingKeys.ENCODING_PRESET
        || conflict.second().key() != PrivacyKeys.KIND) {
      return "";
    }
    if (checks.get(PrivacyKeys.KIND) == Protection.Kind.MASKED
        && BoundedError.of(checks.get(EncodingKeys.ENCODING_PRESET)).isPresent()) {
      return ". For slow links under secure aggregation, use the preset shared-grid";
    }
    if (checks.get(EncodingKeys.ENCODING_PRESET).sparsification().fraction() == 1) {
      return "";
    }
    return checks.get(PrivacyKeys.KIND) == Protection.Kind.MASKED
        ? ". For sparse updates, replace the preset with privacy.preset masked-top-k"
        : ". For sparse updates, replace the preset with protection.slices";
  }

  private String remedy(DeclaredSetting setting, DeclaredSetting other) {
    Optional<String> direct =
        checks.impliedBy(setting.key()).isPresent()
            ? Optional.empty()
            : setting.remedy().apply(other.declaration());
    return direct.orElse("change " + rootOf(setting.key()).path());
  }

  /** A training method can also require exact values. */
  private void requiredSettings() {
    Optional<TrainingMethod> method = checks.ifKnown(() -> checks.get(TRAINING_METHOD));
    try {
      method.ifPresent(ImpliedKeys::declaredBy);
    } catch (RuntimeException | LinkageError e) {
      checks.report(
          TRAINING_METHOD, "failed to declare its settings: %s. Fix the plug-in".formatted(e));
      return;
    }
    for (String setting : method.map(TrainingMethod::requiredSettingsOf).orElse(List.of())) {
      String[] parts = setting.split("=", 2);
      ImpliedKeys.keyAt(parts[0]).ifPresent(key -> requireValue(key, parts[1]));
    }
  }

  private void requireValue(ConfigKey<?> key, String value) {
    checks.refuse(
        key,
        () -> !checks.get(key).equals(key.type().parse(value)) && isNew(key, TRAINING_METHOD),
        () ->
            "cannot be combined with %s, which requires %s %s. Set %s to %s, or change %s"
                .formatted(
                    checks.named(TRAINING_METHOD),
                    key.path(),
                    value,
                    key.path(),
                    value,
                    TRAINING_METHOD.path()));
  }

  private boolean isImplied(Conflict conflict) {
    return checks.impliedBy(conflict.first().key()).isPresent()
        || checks.impliedBy(conflict.second().key()).isPresent();
  }

  private boolean isNew(ConfigKey<?> one, ConfigKey<?> other) {
    return reported.add(Set.copyOf(List.of(rootOf(one), rootOf(other))));
  }

  /** The key that the operator has to change in order to change this one. */
  private ConfigKey<?> rootOf(ConfigKey<?> key) {
    Optional<ConfigKey<?>> cause = checks.impliedBy(key);
    return cause.isPresent() ? rootOf(cause.get()) : key;
  }
}
