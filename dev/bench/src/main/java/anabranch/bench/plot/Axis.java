// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.plot;

import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.DoubleSummaryStatistics;
import java.util.List;
import java.util.stream.DoubleStream;

/** The range of a plot's axis. The bounds are base-10 logarithms if the axis is logarithmic. */
record Axis(double low, double high, boolean logarithmic) {

  private static final double MARGIN = 0.03;
  private static final int MAX_INTERVALS = 8;
  private static final int MAX_DECADES_WITH_MINOR_TICKS = 3;
  private static final List<Integer> MULTIPLES = List.of(1, 2, 5);

  /** An axis that shows all values that have a position on it. */
  static Axis covering(DoubleStream values, boolean logarithmic) {
    DoubleSummaryStatistics range =
        values
            .map(value -> logarithmic ? Math.log10(value) : value)
            .filter(Double::isFinite)
            .summaryStatistics();
    if (range.getCount() == 0) {
      return new Axis(0, 1, logarithmic);
    }
    double span = range.getMax() - range.getMin();
    double margin = span > 0 ? MARGIN * span : 1;
    return new Axis(range.getMin() - margin, range.getMax() + margin, logarithmic);
  }

  /** The position of a value, from 0 to 1; not finite if the axis cannot show it. */
  double position(double value) {
    return ((logarithmic ? Math.log10(value) : value) - low) / (high - low);
  }

  /** Round values within the range, in ascending order. */
  List<BigDecimal> ticks() {
    if (!logarithmic) {
      return evenTicks(low, high);
    }
    List<BigDecimal> ticks = new ArrayList<>();
    for (int exponent = (int) Math.floor(low); exponent <= high; exponent++) {
      for (int multiple : high - low > MAX_DECADES_WITH_MINOR_TICKS ? List.of(1) : MULTIPLES) {
        ticks.add(BigDecimal.valueOf(multiple).scaleByPowerOfTen(exponent));
      }
    }
    ticks.removeIf(tick -> position(tick.doubleValue()) < 0 || position(tick.doubleValue()) > 1);
    return ticks.size() > 1 ? ticks : evenTicks(Math.pow(10, low), Math.pow(10, high));
  }

  private static List<BigDecimal> evenTicks(double from, double to) {
    double minStep = (to - from) / MAX_INTERVALS;
    int exponent = (int) Math.floor(Math.log10(minStep));
    BigDecimal step =
        MULTIPLES.stream()
            .map(multiple -> BigDecimal.valueOf(multiple).scaleByPowerOfTen(exponent))
            .filter(candidate -> candidate.doubleValue() >= minStep)
            .findFirst()
            .orElse(BigDecimal.ONE.scaleByPowerOfTen(exponent + 1));
    List<BigDecimal> ticks = new ArrayList<>();
    for (long i = (long) Math.ceil(from / step.doubleValue()); i * step.doubleValue() <= to; i++) {
      ticks.add(step.multiply(BigDecimal.valueOf(i)));
    }
    return ticks;
  }
}
