// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.plot;

import java.math.BigDecimal;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Draws a line chart as SVG. Charting libraries based on Java 2D write each letter as an outline,
 * which makes a file twenty times as large and its labels impossible to search.
 */
public final class SvgChart {

  /**
   * A curve, or the outline of a shaded band.
   *
   * @param color as 0xRRGGBB
   */
  public record Series(String name, int color, boolean band, double[] x, double[] y) {}

  private static final int HEIGHT = 420;
  private static final int LEFT = 64;
  private static final int RIGHT = 540;
  private static final int TOP = 36;
  private static final int BOTTOM = 370;
  private static final int LEGEND = RIGHT + 44;
  private static final int LEGEND_ROW = 20;

  /** Generous for 12-pixel text, since the viewer chooses the font. */
  private static final int CHARACTER_WIDTH = 7;

  private final StringBuilder svg = new StringBuilder();
  private final List<Series> series;
  private final Axis horizontal;
  private final Axis vertical;

  public SvgChart(List<Series> series, boolean logarithmic) {
    this.series = List.copyOf(series);
    horizontal =
        Axis.covering(series.stream().flatMapToDouble(s -> Arrays.stream(s.x())), logarithmic);
    vertical = Axis.covering(series.stream().flatMapToDouble(s -> Arrays.stream(s.y())), false);
  }

  /** The document. Call this once. */
  public String draw(String title, String horizontalLabel, String verticalLabel) {
    int longestName = series.stream().mapToInt(s -> s.name().length()).max().orElse(0);
    int width = LEGEND + CHARACTER_WIDTH * (longestName + 1);
    line(
        "<svg xmlns='http://www.w3.org/2000/svg' width='%d' height='%d' viewBox='0 0 %1$d %2$d'"
            + " font-family='sans-serif' font-size='12'>",
        width, HEIGHT);
    line("<rect width='100%%' height='100%%' fill='#fff'/>");
    grid();
    double center = (LEFT + RIGHT) / 2.0;
    text(center, TOP - 14, "text-anchor='middle' font-size='14' font-weight='bold'", title);
    text(center, HEIGHT - 10, "text-anchor='middle'", horizontalLabel);
    text(-(TOP + BOTTOM) / 2.0, 18, "text-anchor='middle' transform='rotate(-90)'", verticalLabel);
    for (Series band : series.stream().filter(Series::band).toList()) {
      line("<polygon points='%s' fill='#%06x' fill-opacity='.16'/>", points(band), band.color());
    }
    int row = TOP;
    for (Series curve : series.stream().filter(s -> !s.band()).toList()) {
      curve(curve, row + LEGEND_ROW / 2);
      row += LEGEND_ROW;
    }
    line("</svg>");
    return svg.toString();
  }

  private void line(String format, Object... arguments) {
    svg.append(String.format(Locale.ROOT, format, arguments)).append('\n');
  }

  private void grid() {
    for (BigDecimal tick : horizontal.ticks()) {
      double x = x(tick.doubleValue());
      line("<path d='M%.1f %dV%d' stroke='#ddd'/>", x, TOP, BOTTOM);
      text(x, BOTTOM + 18, "text-anchor='middle'", tick.toPlainString());
    }
    for (BigDecimal tick : vertical.ticks()) {
      double y = y(tick.doubleValue());
      line("<path d='M%d %.1fH%d' stroke='#ddd'/>", LEFT, y, RIGHT);
      text(LEFT - 6, y + 4, "text-anchor='end'", tick.toPlainString());
    }
  }

  private void curve(Series curve, int legendY) {
    String stroke =
        String.format(Locale.ROOT, "fill='none' stroke='#%06x' stroke-width='2'", curve.color());
    if (curve.x().length == 1) {
      line("<circle cx='%.1f' cy='%.1f' r='3' %s/>", x(curve.x()[0]), y(curve.y()[0]), stroke);
    } else {
      line("<polyline points='%s' %s/>", points(curve), stroke);
    }
    line("<path d='M%d %dh24' %s/>", LEGEND - 30, legendY, stroke);
    text(LEGEND, legendY + 4, "", curve.name());
  }

  private String points(Series shape) {
    return IntStream.range(0, shape.x().length)
        .filter(i -> Double.isFinite(x(shape.x()[i]) + y(shape.y()[i])))
        .mapToObj(i -> String.format(Locale.ROOT, "%.1f,%.1f", x(shape.x()[i]), y(shape.y()[i])))
        .collect(Collectors.joining(" "));
  }

  private void text(double x, double y, String attributes, String text) {
    String escaped = text.replace("&", "&amp;").replace("<", "&lt;");
    line("<text x='%.1f' y='%.1f' %s>%s</text>", x, y, attributes, escaped);
  }

  private double x(double value) {
    return LEFT + (RIGHT - LEFT) * horizontal.position(value);
  }

  private double y(double value) {
    return BOTTOM - (BOTTOM - TOP) * vertical.position(value);
  }
}
