// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.protocol.Internal;
import com.fasterxml.jackson.core.JacksonException;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;

/** The best and the last score in a run's file of reports. It reads each report once. */
@Internal
public final class Scores {
  /** The first that the sites report is shown, unless the run sets {@code stop.metric}. */
  private static final List<String> USUAL =
      List.of("heldOutAuc", "heldOutAccuracy", "heldOutScore", "heldOutLoss", "accuracy", "loss");

  /** Ends an analysis or statistics, and is not a score. */
  private static final String END_OF_SUMS = "anabranch.last-round";

  private static final int BUFFER_BYTES = 1 << 16;

  /** A mean of the sites' scores, with the version that they have scored. */
  record Value(double value, long version) {}

  /** The scores of one metric. */
  record Summary(String metric, boolean lowerIsBetter, Value best, Value last) {}

  private record Report(String outcome, long modelVersion, JsonNode metrics, JsonNode plan) {}

  private final Path file;
  private final List<String> metrics;
  private final String direction;
  private final Map<String, Summary> found = new HashMap<>();
  private Object fileKey;
  private long position;
  private Long version;

  /**
   * @param settings the run's effective ones
   */
  public Scores(Path file, Map<String, String> settings) {
    this.file = file;
    String chosen = settings.getOrDefault("stop.metric", "none");
    metrics = chosen.equals("none") || chosen.equals(END_OF_SUMS) ? USUAL : List.of(chosen);
    direction = chosen.equals("none") ? "auto" : settings.getOrDefault("stop.direction", "auto");
  }

  /** Reads the reports that have been added. */
  public void refresh() throws IOException {
    if (!Files.exists(file)) {
      return;
    }
    BasicFileAttributes now = Files.readAttributes(file, BasicFileAttributes.class);
    // Each start of a job replaces the file.
    if (!Objects.equals(now.fileKey(), fileKey) || now.size() < position) {
      fileKey = now.fileKey();
      position = 0;
      version = null;
      found.clear();
    }
    if (now.size() == position) {
      return;
    }
    try (InputStream in = Files.newInputStream(file)) {
      in.skipNBytes(position);
      ByteArrayOutputStream line = new ByteArrayOutputStream();
      byte[] buffer = new byte[BUFFER_BYTES];
      // What follows the last line break is being written.
      for (int length = in.read(buffer); length > 0; length = in.read(buffer)) {
        int start = 0;
        for (int i = 0; i < length; i++) {
          if (buffer[i] == '\n') {
            line.write(buffer, start, i - start);
            take(line.toByteArray());
            position += line.size() + 1;
            line.reset();
            start = i + 1;
          }
        }
        line.write(buffer, start, length - start);
      }
    }
  }

  private void take(byte[] line) throws IOException {
    Report report;
    try {
      report = Documents.JSON.readValue(line, Report.class);
    } catch (JacksonException e) {
      // The run's page reports the damage. The list must still show the other runs.
      return;
    }
    if (report == null || report.metrics() == null) {
      return;
    }
    version = report.modelVersion();
    if (report.plan() != null && report.plan().path("partialNetwork").asBoolean()) {
      return;
    }
    // Sites score the version that they receive, which a completed round then replaces.
    long scored = version - ("COMPLETED".equals(report.outcome()) ? 1 : 0);
    for (String metric : metrics) {
      JsonNode number = report.metrics().path(metric);
      if (number.isNumber()) {
        Value last = new Value(number.asDouble(), scored);
        boolean lower =
            direction.equals("auto")
                ? metric.toLowerCase(Locale.ROOT).contains("loss")
                : direction.equals("minimize");
        Value best = found.containsKey(metric) ? found.get(metric).best() : last;
        boolean improves = lower ? last.value() < best.value() : last.value() > best.value();
        found.put(metric, new Summary(metric, lower, improves ? last : best, last));
      }
    }
  }

  /** Null if the sites have reported no score. */
  public Summary summary() {
    return metrics.stream().filter(found::containsKey).findFirst().map(found::get).orElse(null);
  }

  /** The newest model version; null before the first report. */
  public Long version() {
    return version;
  }
}
