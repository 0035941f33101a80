// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import java.awt.BasicStroke;
import java.awt.Color;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.knowm.xchart.VectorGraphicsEncoder;
import org.knowm.xchart.VectorGraphicsEncoder.VectorGraphicsFormat;
import org.knowm.xchart.XYChart;
import org.knowm.xchart.XYChartBuilder;
import org.knowm.xchart.XYSeries;
import org.knowm.xchart.style.Styler.LegendPosition;
import org.knowm.xchart.style.lines.SeriesLines;
import org.knowm.xchart.style.markers.SeriesMarkers;

/** Curves over one axis, as an SVG file. */
public final class CurvePlot {

  private static final int WIDTH = 720;
  private static final int HEIGHT = 420;
  private static final int BAND_OPACITY = 40;

  /** Names that differ in their last character get hues far apart. */
  private static final double GOLDEN = (Math.sqrt(5) - 1) / 2;

  private final XYChart chart;

  /**
   * @param horizontal what lies along the horizontal axis, with its unit
   * @param vertical the same of the vertical axis
   */
  public CurvePlot(String title, String horizontal, String vertical) {
    chart =
        new XYChartBuilder()
            .width(WIDTH)
            .height(HEIGHT)
            .title(title)
            .xAxisTitle(horizontal)
            .yAxisTitle(vertical)
            .build();
    chart
        .getStyler()
        .setLegendPosition(LegendPosition.InsideSE)
        .setChartBackgroundColor(Color.WHITE)
        .setPlotBackgroundColor(Color.WHITE)
        .setPlotBorderVisible(false)
        .setChartTitleBoxVisible(false);
  }

  String title() {
    return chart.getTitle();
  }

  boolean isEmpty() {
    return chart.getSeriesMap().isEmpty();
  }

  /** For what differs by orders of magnitude. */
  void logarithmic(boolean chosen) {
    chart.getStyler().setXAxisLogarithmic(chosen);
  }

  /** Adds a curve; one point alone is drawn as a circle. */
  public void add(String name, double[] x, double[] y) {
    XYSeries series = chart.addSeries(name, x, y);
    series.setMarker(x.length == 1 ? SeriesMarkers.CIRCLE : SeriesMarkers.NONE);
    series.setLineStyle(new BasicStroke(2));
    series.setLineColor(colour(name));
    series.setMarkerColor(colour(name));
  }

  /** Shades what lies between two curves of a method. */
  void band(String name, double[] x, double[] low, double[] high) {
    int last = 2 * x.length - 1;
    XYSeries series =
        chart.addSeries(
            name + " band",
            IntStream.rangeClosed(0, last).mapToDouble(i -> x[Math.min(i, last - i)]).toArray(),
            IntStream.rangeClosed(0, last)
                .mapToDouble(i -> i < x.length ? low[i] : high[last - i])
                .toArray());
    Color colour = colour(name);
    series.setXYSeriesRenderStyle(XYSeries.XYSeriesRenderStyle.PolygonArea);
    series.setFillColor(
        new Color(colour.getRed(), colour.getGreen(), colour.getBlue(), BAND_OPACITY));
    series.setMarker(SeriesMarkers.NONE).setLineStyle(SeriesLines.NONE).setShowInLegend(false);
  }

  /** By its name alone, so that a method has one colour everywhere. */
  private static Color colour(String name) {
    SplittableRandom random = new SplittableRandom(name.hashCode());
    return name.equals("fedavg")
        ? Color.BLACK
        : Color.getHSBColor(
            (float) (name.hashCode() * GOLDEN % 1), 0.85f, random.nextFloat(0.55f, 0.95f));
  }

  void write(Path file) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    VectorGraphicsEncoder.saveVectorGraphic(chart, bytes, VectorGraphicsFormat.SVG);
    // A hundredth of a pixel is enough.
    Files.writeString(
        file, bytes.toString(StandardCharsets.UTF_8).replaceAll("(\\.\\d{2})\\d+", "$1"));
  }
}
