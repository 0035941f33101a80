// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** A file to which a Python process appends lines of numbers. It may not exist yet. */
final class NumberLines {

  private final Path file;
  private final List<double[]> lines = new ArrayList<>();
  private long offset;

  NumberLines(Path file) {
    this.file = file;
  }

  /** Reads the new complete lines, and returns how many there are in all. */
  int read() throws IOException {
    if (file.toFile().length() > offset) {
      try (InputStream in = Files.newInputStream(file)) {
        in.skipNBytes(offset);
        String text = new String(in.readAllBytes(), StandardCharsets.US_ASCII);
        String complete = text.substring(0, text.lastIndexOf('\n') + 1);
        offset += complete.length();
        complete.lines().map(NumberLines::parse).forEach(lines::add);
      }
    }
    return lines.size();
  }

  double get(int line, int column) {
    return lines.get(line)[column];
  }

  private static double[] parse(String line) {
    String[] numbers = line.replace("nan", "NaN").replace("inf", "Infinity").split(" ");
    return Arrays.stream(numbers).mapToDouble(Double::parseDouble).toArray();
  }
}
