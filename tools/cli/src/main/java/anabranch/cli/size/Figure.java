// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.size;

/**
 * One number of a size.
 *
 * @param key in JSON
 * @param label for people
 * @param value in the unit
 * @param unit of the value
 * @param remark what it counts, for people
 */
public record Figure(String key, String label, double value, Unit unit, String remark) {

  /** What a number counts, and how people read it. */
  public enum Unit {
    BYTES,
    BYTES_PER_SECOND,
    COUNT
  }

  private static final String[] PREFIXES = {"", "k", "M", "G", "T", "P", "E"};
  private static final int THOUSAND = 1_000;

  static Figure bytes(String key, String label, double value, String remark) {
    return new Figure(key, label, value, Unit.BYTES, remark);
  }

  static Figure bytesPerSecond(String key, String label, double value, String remark) {
    return new Figure(key, label, value, Unit.BYTES_PER_SECOND, remark);
  }

  static Figure count(String key, String label, double value, String remark) {
    return new Figure(key, label, value, Unit.COUNT, remark);
  }

  /** The value with three digits and its unit. */
  public String text() {
    return switch (unit) {
      case BYTES -> scaled() + "B";
      case BYTES_PER_SECOND -> scaled() + "B/s";
      case COUNT -> "%,d".formatted(Math.round(value));
    };
  }

  private String scaled() {
    int prefix = 0;
    double shown = value;
    // What would be rounded to four digits takes the next prefix.
    while (shown >= THOUSAND - 0.5 && prefix < PREFIXES.length - 1) {
      shown /= THOUSAND;
      prefix++;
    }
    int decimals = prefix == 0 || shown >= 100 ? 0 : shown >= 10 ? 1 : 2;
    return ("%." + decimals + "f %s").formatted(shown, PREFIXES[prefix]);
  }
}
