// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.job.encoding.EncodingPreset;
import anabranch.job.encoding.EncodingPresets;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.udf.choice.Choices;
import anabranch.udf.choice.UnknownChoiceException;
import anabranch.udf.round.CompressionChoice;
import java.time.Duration;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.DoublePredicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.flink.util.TimeUtils;

/**
 * What may stand after a key.
 *
 * @param <T> what it becomes
 */
sealed interface ValueType<T> {

  /**
   * @param text a scalar as written, never null
   * @throws IllegalArgumentException if it is not allowed; its message is shown only by {@link
   *     #explain}
   */
  T parse(String text);

  /** What is allowed, to follow the words "expected". */
  String allowed();

  /** What a text that is not allowed may have meant, where names are many. */
  default Optional<String> nearest(String text) {
    return Optional.empty();
  }

  /** What to add to the report of a rejected text, if {@link #allowed} does not explain it. */
  default Optional<String> explain(String text, IllegalArgumentException rejection) {
    return Optional.empty();
  }

  /** Whether the value may have several items, and so be written as a YAML list. */
  default boolean isList() {
    return false;
  }

  /** A whole number, both ends included. */
  record WholeNumber(long low, long high) implements ValueType<Long> {

    @Override
    public Long parse(String text) {
      long value = Long.parseLong(text);
      if (value < low || value > high) {
        throw new IllegalArgumentException(text);
      }
      return value;
    }

    @Override
    public String allowed() {
      if (high < Long.MAX_VALUE) {
        return "an integer from %d to %d".formatted(low, high);
      }
      return low == Long.MIN_VALUE ? "a 64-bit integer" : "an integer from %d".formatted(low);
    }
  }

  /**
   * A finite number.
   *
   * @param range which finite numbers are allowed
   * @param allowed the range in words
   */
  record Decimal(DoublePredicate range, String allowed) implements ValueType<Double> {

    static Decimal above(int low) {
      return new Decimal(x -> x > low, "a number above %d".formatted(low));
    }

    static Decimal atLeast(int low) {
      return new Decimal(x -> x >= low, "a number from %d".formatted(low));
    }

    static Decimal between(int low, int high) {
      return new Decimal(x -> x >= low && x <= high, "a number from %d to %d".formatted(low, high));
    }

    static Decimal fromToBelow(int low, int high) {
      return new Decimal(
          x -> x >= low && x < high, "a number from %d to below %d".formatted(low, high));
    }

    static Decimal aboveTo(int low, int high) {
      return new Decimal(
          x -> x > low && x <= high, "a number above %d, at most %d".formatted(low, high));
    }

    @Override
    public Double parse(String text) {
      double value = Double.parseDouble(text);
      if (!Double.isFinite(value) || !range.test(value)) {
        throw new IllegalArgumentException(text);
      }
      return value;
    }
  }

  /** A duration with its unit, both ends included. */
  record DurationRange(Duration low, Duration high) implements ValueType<Duration> {

    private static final Pattern WITH_UNIT =
        Pattern.compile("(?i)\\d+ ?(ms|[smhd]|(milli)?(sec|second)s?|(min|minute|hour|day)s?)");

    @Override
    public Duration parse(String text) {
      // A number alone would be milliseconds to Flink and seconds to most people.
      if (!WITH_UNIT.matcher(text).matches()) {
        throw new IllegalArgumentException(text);
      }
      Duration value = TimeUtils.parseDuration(text);
      if (value.compareTo(low) < 0 || value.compareTo(high) > 0) {
        throw new IllegalArgumentException(text);
      }
      return value;
    }

    @Override
    public String allowed() {
      return "a duration (ms, s, min, h, d) from %s to %s".formatted(words(low), words(high));
    }

    /** A duration as it is written in the file. */
    static String words(Duration duration) {
      return TimeUtils.formatWithHighestUnit(duration).replace(" ", "");
    }
  }

  /** Bytes with their unit, powers of 1024, both ends included. */
  record SizeRange(long low, long high) implements ValueType<Long> {

    private static final Pattern WITH_UNIT =
        Pattern.compile("(?i)(\\d{1,19}(?:\\.\\d{1,19})?) ?(b|[kmgt]i?b)");
    private static final List<String> UNITS = List.of("b", "kb", "mb", "gb", "tb");

    @Override
    public Long parse(String text) {
      Matcher size = WITH_UNIT.matcher(text);
      if (!size.matches()) {
        throw new IllegalArgumentException(text);
      }
      int unit = UNITS.indexOf(size.group(2).toLowerCase(Locale.ROOT).replace("i", ""));
      double value = Math.scalb(Double.parseDouble(size.group(1)), 10 * unit);
      if (value < low || value > high) {
        throw new IllegalArgumentException(text);
      }
      return (long) value;
    }

    @Override
    public String allowed() {
      return "a size (b, kb, mb, gb, tb; 1kb is 1024b) from %s to %s"
          .formatted(words(low), words(high));
    }

    private static String words(long bytes) {
      int unit = 0;
      long count = bytes;
      while (count >= 1024 && count % 1024 == 0 && unit < UNITS.size() - 1) {
        count /= 1024;
        unit++;
      }
      return count + UNITS.get(unit);
    }
  }

  /**
   * Text of a certain form.
   *
   * @param form a regular expression that the whole text matches
   * @param allowed the form in words
   */
  record Text(Pattern form, String allowed) implements ValueType<String> {

    static Text of(String form, String allowed) {
      return new Text(Pattern.compile(form), allowed);
    }

    @Override
    public String parse(String text) {
      if (!form.matcher(text).matches()) {
        throw new IllegalArgumentException(text);
      }
      return text;
    }
  }

  /** Broker addresses, joined by commas without spaces. */
  record Addresses() implements ValueType<String> {

    private static final Listed<String> LIST = new Listed<>(Text.of("\\S+:\\d{1,5}", "host:port"));

    @Override
    public String parse(String text) {
      return String.join(",", LIST.parse(text));
    }

    @Override
    public String allowed() {
      return "host:port, or several separated by commas";
    }

    @Override
    public boolean isList() {
      return true;
    }
  }

  /** True or false. */
  record Toggle() implements ValueType<Boolean> {

    @Override
    public Boolean parse(String text) {
      return switch (text.toLowerCase(Locale.ROOT)) {
        case "true", "yes", "on" -> true;
        case "false", "no", "off" -> false;
        default -> throw new IllegalArgumentException(text);
      };
    }

    @Override
    public String allowed() {
      return "true or false";
    }
  }

  /** One of a closed set of words: the names of an enum in kebab case. */
  record Choice<E extends Enum<E>>(Class<E> type) implements ValueType<E> {

    @Override
    public E parse(String text) {
      for (E constant : type.getEnumConstants()) {
        if (word(constant).equals(text)) {
          return constant;
        }
      }
      throw new IllegalArgumentException(text);
    }

    @Override
    public String allowed() {
      List<String> words = Arrays.stream(type.getEnumConstants()).map(Choice::word).toList();
      int last = words.size() - 1;
      return last == 0
          ? words.get(0)
          : String.join(", ", words.subList(0, last)) + " or " + words.get(last);
    }

    static String word(Enum<?> constant) {
      return constant.name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
  }

  /**
   * A method by name, with its parameters in brackets.
   *
   * @param choices of its kind
   */
  record Method<T>(Choices<T> choices) implements ValueType<T> {

    @Override
    public T parse(String text) {
      return choices.parse(text);
    }

    @Override
    public String allowed() {
      return choices.signatures();
    }

    @Override
    public Optional<String> explain(String text, IllegalArgumentException rejection) {
      if (rejection instanceof UnknownChoiceException) {
        return Optional.of(
            "for a method of a plug-in, pass its jar with --plugin or list it under plugins");
      }
      // Without the closing parenthesis, the message would only repeat the list of methods.
      return text.contains("(") && !text.endsWith(")")
          ? Optional.empty()
          : Optional.of(rejection.getMessage());
    }
  }

  /** An encoding by name. */
  record Preset() implements ValueType<EncodingSettings> {

    @Override
    public EncodingSettings parse(String text) {
      return EncodingPresets.parse(text);
    }

    @Override
    public String allowed() {
      return EncodingPresets.signatures();
    }

    @Override
    public Optional<String> explain(String text, IllegalArgumentException rejection) {
      if (CompressionChoice.AUTO.equals(text)) {
        return Optional.of(
            "auto works only as the encoding.preset of a submitted training run or a simulation."
                + " Move it to the app's settings.yaml, or name a preset");
      }
      return text.endsWith(")") && !(rejection instanceof NumberFormatException)
          ? Optional.of(rejection.getMessage())
          : Optional.empty();
    }

    @Override
    public Optional<String> nearest(String text) {
      String name = text.replaceFirst("\\(.*", "").strip();
      return EncodingPresets.all().stream()
          .min(Comparator.comparingInt(preset -> UnknownKey.distance(name, preset.name())))
          .filter(preset ->
              !preset.name().equals(name)
                  && 2 * UnknownKey.distance(name, preset.name()) <= name.length())
          .map(EncodingPreset::signature);
    }
  }

  /**
   * One value or several, with commas between them.
   *
   * @param type of each
   */
  record Listed<T>(ValueType<T> type) implements ValueType<List<T>> {

    @Override
    public List<T> parse(String text) {
      // With the limit −1 an empty place behind the last comma counts and is refused.
      return Stream.of(text.split(",", -1)).map(part -> type.parse(part.strip())).toList();
    }

    @Override
    public String allowed() {
      return type.allowed() + ", or several separated by commas";
    }

    @Override
    public boolean isList() {
      return true;
    }
  }

  /**
   * A value, or a word that leaves it open, which becomes empty.
   *
   * @param word {@code auto} or {@code none}
   * @param type of the value
   */
  record OrWord<T>(String word, ValueType<T> type) implements ValueType<Optional<T>> {

    @Override
    public Optional<T> parse(String text) {
      return text.equals(word) ? Optional.empty() : Optional.of(type.parse(text));
    }

    @Override
    public String allowed() {
      return "%s or %s".formatted(word, type.allowed());
    }

    @Override
    public Optional<String> nearest(String text) {
      return type.nearest(text);
    }

    @Override
    public Optional<String> explain(String text, IllegalArgumentException rejection) {
      return type.explain(text, rejection);
    }

    @Override
    public boolean isList() {
      return type.isList();
    }
  }

  /** Entries of any name: what stands below the key becomes a map from dotted names to texts. */
  record TextMap() implements ValueType<Map<String, String>> {

    @Override
    public Map<String, String> parse(String text) {
      if (!text.equals("{}")) {
        throw new IllegalArgumentException(text);
      }
      return Map.of();
    }

    @Override
    public String allowed() {
      return "entries of the form name: value";
    }
  }
}
