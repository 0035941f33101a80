// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.IntPredicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.commons.math3.stat.descriptive.SummaryStatistics;

/** A Markdown page that is written line by line. Numbers look the same in every locale. */
public final class Page {

  /** What stands in a table where there is nothing. */
  public static final String NOTHING = "–";

  public static final double MEGABYTE = 1e6;
  public static final double MEBIBYTE = 1 << 20;
  public static final double TERA = 1e12;

  private final StringBuilder text = new StringBuilder();

  /** Adds a line or several, as {@link String#format} makes them. */
  public void line(String form, Object... arguments) {
    text.append(format(form, arguments)).append('\n');
  }

  /** Adds an empty line. */
  public void space() {
    text.append('\n');
  }

  /** Values in a line of text. */
  public static String join(Collection<?> values) {
    return values.stream().map(String::valueOf).collect(Collectors.joining(", "));
  }

  /** Adds a row of a table. */
  public void row(List<String> cells) {
    line("| %s |", String.join(" | ", cells));
  }

  /** Adds the first row of a table, and the line below it. */
  public void header(String... titles) {
    row(List.of(titles));
    line("|%s", "---|".repeat(titles.length));
  }

  /**
   * Moves columns of the table that was just added to a second table, so that both fit a screen.
   *
   * @param keys how many leading columns identify a row; both tables have those
   */
  public void moveColumns(int keys, String... titles) {
    int rule = text.lastIndexOf("\n|---|");
    int start = text.lastIndexOf("\n", rule - 1) + 1;
    List<List<String>> rows =
        text.substring(start)
            .lines()
            .filter(line -> line.startsWith("| "))
            .map(line -> List.of(line.substring(2, line.length() - 2).split(" \\| ", -1)))
            .toList();
    List<String> header = rows.get(0);
    if (!header.containsAll(List.of(titles))) {
      throw new IllegalArgumentException(header + " lacks one of " + List.of(titles));
    }
    text.setLength(start);
    table(rows, column -> !List.of(titles).contains(header.get(column)));
    space();
    table(rows, column -> column < keys || List.of(titles).contains(header.get(column)));
  }

  private void table(List<List<String>> rows, IntPredicate columns) {
    List<List<String>> kept =
        rows.stream()
            .map(row -> IntStream.range(0, row.size()).filter(columns).mapToObj(row::get).toList())
            .toList();
    header(kept.get(0).toArray(String[]::new));
    kept.stream().skip(1).forEach(this::row);
  }

  /** Shows plots, each by the name of its file. */
  public void images(Map<String, CurvePlot> plots) {
    plots.forEach((file, plot) -> line("![%s](%s)", plot.title(), file));
  }

  public static String format(String form, Object... arguments) {
    return String.format(Locale.ROOT, form, arguments);
  }

  /**
   * A mean, with its standard deviation where there are several values.
   *
   * @param form of the mean
   */
  private static String plusMinus(String form, double mean, long count, double deviation) {
    return format(form, mean)
        + (count > 1 ? " ± " + format(form.equals("%.0f") ? form : "%.2f", deviation) : "");
  }

  /**
   * The mean of some values, with their standard deviation if there are several.
   *
   * @param form of the mean
   */
  public static String plusMinus(String form, List<Double> values) {
    SummaryStatistics statistics = Comparison.statistics(values);
    return plusMinus(form, statistics.getMean(), values.size(), statistics.getStandardDeviation());
  }

  /** Paired differences: their mean, and what the mean is above with 95 % confidence. */
  public static String bounded(List<Double> differences) {
    if (differences.isEmpty()) {
      return NOTHING;
    }
    return format("%+.2f", new Comparison(differences).mean())
        + (differences.size() > 1
            ? format(" (%+.2f)", new Comparison(differences).lowerBound())
            : "");
  }

  @Override
  public String toString() {
    return text.toString();
  }
}
