// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.codec.EncodingSettings;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Runs checks on a configuration in which some keys may be invalid. A check is skipped exactly when
 * it reads a key whose value is unknown, so an invalid key neither hides nor causes other errors.
 */
final class Checks {

  /** Ends the check that read a key without a known value. */
  private static final class UnknownValue extends RuntimeException {
    UnknownValue(ConfigKey<?> key) {
      super(key.path(), null, false, false);
    }
  }

  private final ConfigValues values;
  private final ConfigErrors errors;
  private final Set<String> undetermined;

  Checks(ConfigValues values, ConfigErrors errors) {
    this.values = values;
    this.errors = errors;
    this.undetermined = ImpliedKeys.undetermined(values);
  }

  /** The result of a computation, or empty if it reads an unknown value. */
  <T> Optional<T> ifKnown(Supplier<T> computation) {
    try {
      return Optional.of(computation.get());
    } catch (UnknownValue e) {
      return Optional.empty();
    }
  }

  /** Reports an error at a key if a condition holds. */
  void refuse(ConfigKey<?> key, BooleanSupplier condition, String problem) {
    refuse(key, condition, () -> problem);
  }

  void refuse(ConfigKey<?> key, BooleanSupplier condition, Supplier<String> problem) {
    ifKnown(() -> condition.getAsBoolean() ? Optional.of(problem.get()) : Optional.<String>empty())
        .flatMap(Function.identity())
        .ifPresent(text -> report(key, text));
  }

  /**
   * Reports an error at a key.
   *
   * @param problem continues a sentence that starts with the key's value
   */
  void report(ConfigKey<?> key, String problem) {
    String origin = values.isGiven(key) ? values.origin(key.path()) : "";
    errors.add(key.path(), origin, "%s %s".formatted(values.text(key), problem));
  }

  /** The value of a key. Call this only inside {@link #ifKnown} or {@link #refuse}. */
  <T> T get(ConfigKey<T> key) {
    if (!values.has(key) || undetermined.contains(key.path())) {
      throw new UnknownValue(key);
    }
    return values.get(key);
  }

  boolean isGiven(ConfigKey<?> key) {
    return values.isGiven(key);
  }

  boolean isGivenAndValid(ConfigKey<?> key) {
    return values.isGiven(key) && values.has(key);
  }

  /** Whether a key is set to a valid value other than its default. */
  boolean differs(ConfigKey<?> key) {
    return values.has(key) && !values.differing(key).isEmpty();
  }

  /** A key and its value, as in {@code round.trigger fedbuff(3)}. */
  String named(ConfigKey<?> key) {
    return key.path() + " " + values.text(key);
  }

  /** The key that set this one, if it was implied by another. */
  Optional<ConfigKey<?>> impliedBy(ConfigKey<?> key) {
    return ImpliedKeys.causeOf(values, key);
  }

  /** See {@link RoundKeys#quorum}. */
  long quorum() {
    if (!values.isGiven(RoundKeys.ROUND_QUORUM)) {
      get(RoundKeys.ROUND_TRIGGER);
    }
    get(RoundKeys.ROUND_QUORUM);
    return RoundKeys.quorum(values);
  }

  /** Whether the encoding is given by its axes, and not by a preset. */
  boolean usesAxes() {
    return EncodingKeys.AXES.stream().anyMatch(values::isGiven);
  }

  /** The value of an axis of the encoding, whether it comes from its own key or from the preset. */
  <T> T axis(ConfigKey<T> key) {
    if (usesAxes()) {
      return get(key);
    }
    EncodingSettings preset = get(EncodingKeys.ENCODING_PRESET);
    EncodingKeys.Axis axis =
        EncodingKeys.SETTLED.stream().filter(each -> each.key() == key).findFirst().orElseThrow();
    Object value = axis.settled().apply(preset);
    @SuppressWarnings("unchecked") // an axis has its key's type, except that keys hold longs
    T typed = (T) (value instanceof Integer whole ? Long.valueOf(whole) : value);
    return typed;
  }

  /** The key at which an error about an axis is reported. */
  ConfigKey<?> sourceOf(ConfigKey<?> axis) {
    return usesAxes() || isGiven(axis) ? axis : EncodingKeys.ENCODING_PRESET;
  }

  boolean errorFeedback() {
    return get(EncodingKeys.ENCODING_ERROR_FEEDBACK)
        .orElseGet(() -> !usesAxes() && get(EncodingKeys.ENCODING_PRESET).errorFeedback());
  }
}
