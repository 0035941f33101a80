// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.job.config.ValueType.Decimal;
import anabranch.job.config.ValueType.DurationRange;
import anabranch.job.config.ValueType.OrWord;
import anabranch.job.config.ValueType.SizeRange;
import anabranch.job.config.ValueType.Text;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;

/**
 * The keys and values that an earlier release accepted and that the table of keys no longer has.
 * Whoever renames or removes a key or a value adds a row here and in {@code docs/api.md}.
 */
final class DeprecatedKeys {

  /**
   * A deprecated key, or some deprecated values of a current key.
   *
   * @param path the key as it was written
   * @param type the values that this row covers
   * @param replacement the key that takes the value, or null if the value has no effect
   * @param rewrite turns a value into the text for the replacement
   * @param remark the rest of the warning, or empty
   */
  record Row<T>(
      String path,
      ValueType<T> type,
      ConfigKey<?> replacement,
      Function<T, String> rewrite,
      String remark) {

    /**
     * Returns the text for the replacement.
     *
     * @throws IllegalArgumentException if this row does not cover the text
     */
    String translate(String text) {
      return rewrite.apply(type.parse(text));
    }
  }

  static final List<Row<?>> ALL =
      List.of(
          new Row<>(
              "aggregation.server-learning-rate",
              Decimal.aboveTo(0, 1_000_000),
              RoundKeys.AGGREGATION_OPTIMIZER,
              "sgd(%s)"::formatted,
              "The rate applies to parameters; buffers are averaged"),
          new Row<>(
              OperationKeys.CHECKPOINT_INTERVAL.path(),
              new DurationRange(Duration.ofMinutes(10).plusMillis(1), Duration.ofHours(1)),
              OperationKeys.CHECKPOINT_INTERVAL,
              interval -> "10min",
              "A longer interval could exceed the Kafka transaction timeout"),
          withoutEffect(
              "round.parts",
              Text.of("atomic|independent", "atomic or independent"),
              "An update always counts as a whole or not at all, as with 'atomic'"),
          withoutEffect(
              "hold.budget",
              new OrWord<>("auto", new SizeRange(1L << 20, 1L << 50)),
              "Incomplete updates wait in Kafka, so the job's memory no longer limits cohort.size"));

  private DeprecatedKeys() {}

  private static <T> Row<T> withoutEffect(String path, ValueType<T> type, String remark) {
    return new Row<>(path, type, null, String::valueOf, remark);
  }
}
