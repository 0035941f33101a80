// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.survey;

import anabranch.experiments.ConfiguredMethods;
import anabranch.experiments.Page;
import anabranch.experiments.Runs;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;

/**
 * The row of {@code shared-low-rank}, which the Java trainer cannot run. Its figures are those that
 * {@code python/benchmarks/shared_low_rank.py} has stored.
 *
 * @param dense the runs of FedAvg, by seed
 * @param masked the preset's runs on the same seeds
 */
record SharedLowRankRow(List<JsonNode> dense, List<JsonNode> masked) {

  private static final String DENSE = "survey %d {'encoding.lossless': 'never'}";
  private static final String MASKED =
      "survey %d {'protection.kind': 'masked', 'encoding.preset': 'shared-low-rank'}";

  static SharedLowRankRow published() {
    JsonNode stored;
    try (InputStream file = SharedLowRankRow.class.getResourceAsStream("shared-low-rank.json")) {
      stored = new ObjectMapper().readTree(file);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    SharedLowRankRow row = new SharedLowRankRow(new ArrayList<>(), new ArrayList<>());
    for (int seed = 1; stored.has(MASKED.formatted(seed)); seed++) {
      row.dense.add(stored.required(DENSE.formatted(seed)));
      row.masked.add(stored.required(MASKED.formatted(seed)));
    }
    return row;
  }

  List<String> cells() {
    List<Double> differences = new ArrayList<>();
    for (int i = 0; i < masked.size(); i++) {
      differences.add(figure(masked.get(i), "accuracy") - figure(dense.get(i), "accuracy"));
    }
    double upload = mean(masked, "upload");
    return List.of(
        "[Shared low rank under secure aggregation](#setup)",
        ConfiguredMethods.cell(
            List.of("protection.kind=masked", "encoding.preset=shared-low-rank")),
        String.valueOf(masked.size()),
        Page.bounded(differences),
        Page.format("%.1f%%", 100 * upload / mean(dense, "upload")),
        Page.NOTHING,
        "Our own design, after PowerSGD (Vogels)");
  }

  private static double mean(List<JsonNode> runs, String name) {
    return Runs.mean(runs, run -> figure(run, name));
  }

  private static double figure(JsonNode run, String name) {
    return run.required(name).asDouble();
  }
}
