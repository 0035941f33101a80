// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import anabranch.bench.plot.SvgChart;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/** Curves over one axis, as an SVG file. */
public final class CurvePlot {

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
  private final List<SvgChart.Series> series = new ArrayList<>();
  private final String title;
  private final String horizontal;
  private final String vertical;
  private boolean logarithmic;

  /**
   * @param horizontal what lies along the horizontal axis, with its unit
   * @param vertical the same of the vertical axis
   */
  public CurvePlot(String title, String horizontal, String vertical) {
    this.title = title;
    this.horizontal = horizontal;
    this.vertical = vertical;
  }

  String title() {
    return title;
  }

  boolean isEmpty() {
    return series.isEmpty();
  }

  /** For what differs by orders of magnitude. */
  void logarithmic(boolean chosen) {
    logarithmic = chosen;
  }

  /** Adds a curve; one point alone is drawn as a circle. */
  public void add(String name, double[] x, double[] y) {
    series.add(new SvgChart.Series(name, colour(name), false, x.clone(), y.clone()));
  }

  /** Shades what lies between two curves of a method. */
  void band(String name, double[] x, double[] low, double[] high) {
    int last = 2 * x.length - 1;
    series.add(
        new SvgChart.Series(
            name,
            colour(name),
            true,
            IntStream.rangeClosed(0, last).mapToDouble(i -> x[Math.min(i, last - i)]).toArray(),
            IntStream.rangeClosed(0, last)
                .mapToDouble(i -> i < x.length ? low[i] : high[last - i])
                .toArray()));
  }

  /** An experiment lists its other methods in one order, so each has one colour everywhere. */
  private int colour(String name) {
    Integer shared = SHARED_COLOURS.get(name);
    return shared != null
        ? shared
        : colours.computeIfAbsent(name, next -> COLOURS.get(colours.size() % COLOURS.size()));
  }

  void write(Path file) throws IOException {
    Files.writeString(file, new SvgChart(series, logarithmic).draw(title, horizontal, vertical));
  }
}
