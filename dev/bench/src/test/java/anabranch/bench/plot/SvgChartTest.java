// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.plot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import java.io.StringReader;
import java.math.BigDecimal;
import java.util.List;
import java.util.stream.DoubleStream;
import javax.xml.parsers.DocumentBuilderFactory;
import org.junit.jupiter.api.Test;
import org.w3c.dom.Document;
import org.w3c.dom.Element;
import org.xml.sax.InputSource;

class SvgChartTest {

  private static List<String> ticks(boolean logarithmic, double... values) {
    return Axis.covering(DoubleStream.of(values), logarithmic).ticks().stream()
        .map(BigDecimal::toPlainString)
        .toList();
  }

  @Test
  void ticksAreRoundNumbersWithinTheRange() {
    assertThat(ticks(false, 12, 87))
        .containsExactly("10", "20", "30", "40", "50", "60", "70", "80");
    assertThat(ticks(false, -0.25, 0.05)).startsWith("-0.25", "-0.20").endsWith("0.00", "0.05");
    assertThat(ticks(true, 0.03, 500)).containsExactly("0.1", "1", "10", "100");
    assertThat(ticks(true, 4, 60)).containsExactly("5", "10", "20", "50");
    assertThat(ticks(true, 24, 46)).containsExactly("25", "30", "35", "40", "45");
    assertThat(ticks(false, 7)).contains("7.0");
  }

  @Test
  void logarithmicAxisSpacesPowersOfTenEvenly() {
    Axis axis = Axis.covering(DoubleStream.of(0, 1, 100), true);

    assertThat(axis.position(10)).isCloseTo(0.5, within(1e-12));
    assertThat(axis.position(1)).isBetween(0.0, 0.05);
  }

  @Test
  void chartIsValidXmlWithTextAndOnlyFinitePoints() throws Exception {
    double[] x = {1, 2, 3};
    double[] y = {0, Double.NEGATIVE_INFINITY, 1};
    String svg =
        new SvgChart(List.of(new SvgChart.Series("a < b & c", 0xff, false, x, y)), false)
            .draw("100%", "round", "loss");

    Document document =
        DocumentBuilderFactory.newInstance()
            .newDocumentBuilder()
            .parse(new InputSource(new StringReader(svg)));
    assertThat(document.getDocumentElement().getTextContent()).contains("a < b & c", "100%");
    Element curve = (Element) document.getElementsByTagName("polyline").item(0);
    assertThat(curve.getAttribute("points")).isEqualTo("77.5,360.5 526.5,45.5");
  }
}
