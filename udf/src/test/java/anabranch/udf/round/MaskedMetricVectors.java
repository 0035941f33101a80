// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.Bytes;
import anabranch.protocol.message.MaskedMetric;
import anabranch.protocol.message.MaskedMetrics;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * What Python sites have sent for a round. {@code test_masked_metrics.py} writes {@code
 * hidden-weights.txt}. The other file has the stated weights of earlier sites.
 */
record MaskedMetricVectors(List<MaskedMetrics> sites) {

  /** A line has a case's name, a site's table, and the name, weight and content of its entries. */
  static Map<String, MaskedMetricVectors> read() throws IOException {
    Map<String, MaskedMetricVectors> cases = new TreeMap<>();
    List<String> lines = new ArrayList<>();
    for (String file : List.of("masked-metrics.txt", "hidden-weights.txt")) {
      lines.addAll(Files.readAllLines(Path.of("src/test/resources", file)));
    }
    for (String line : lines) {
      String[] fields = line.split(";");
      List<MaskedMetric> entries =
          Arrays.stream(fields)
              .skip(2)
              .map(entry -> entry.split(","))
              .map(entry -> new MaskedMetric(entry[0], Long.parseLong(entry[1]), bytes(entry[2])))
              .toList();
      cases
          .computeIfAbsent(fields[0], name -> new MaskedMetricVectors(new ArrayList<>()))
          .sites
          .add(new MaskedMetrics(entries, bytes(fields[1])));
    }
    return cases;
  }

  private static Bytes bytes(String text) {
    return Bytes.of(Base64.getDecoder().decode(text));
  }
}
