// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import java.awt.BasicStroke;
import java.awt.Color;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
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

  /** Of methods that several experiments have, or only some plots of one. */
  private static final Map<String, Integer> SHARED_COLOURS =
      Map.of(
          "fedavg",
          0x000000,
          "fedavg-unlimited",
          0x8c8c8c,
          "spans",
          0x009e73,
          "scalefl",
          0xd62728,
          "heterofl",
          0xe6b800,
          "fedrolex",
          0x808000,
          "depthfl",
          0x000080);

  private static final List<Integer> COLOURS =
      List.of(0x1f77b4, 0xff7f0e, 0x9467bd, 0x2ca02c, 0xe6198c, 0x17becf, 0x8c564b, 0xbcbd22);

  private final Map<String, Integer> colours = new HashMap<>();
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
        .setLegendPosition(LegendPosition.OutsideE)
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

  /** An experiment lists its other methods in one order, so each has one colour everywhere. */
  private Color colour(String name) {
    Integer shared = SHARED_COLOURS.get(name);
    return new Color(
        shared != null
            ? shared
            : colours.computeIfAbsent(name, next -> COLOURS.get(colours.size() % COLOURS.size())));
  }

  void write(Path file) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    VectorGraphicsEncoder.saveVectorGraphic(chart, bytes, VectorGraphicsFormat.SVG);
    // A hundredth of a pixel is enough.
    Files.writeString(
        file, bytes.toString(StandardCharsets.UTF_8).replaceAll("(\\.\\d{2})\\d+", "$1"));
  }
}
