// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.bench.round.RoundCase;
import anabranch.bench.testbed.ClusterSettings;
import anabranch.bench.testbed.LinkEmulator;
import anabranch.client.link.Bandwidth;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/** All systems behind emulated links, at a size that says nothing about speed. */
@Tag("endurance")
@EnabledIfSystemProperty(named = "endurance", matches = "true")
@EnabledOnOs(OS.LINUX)
class PeersBenchmarkITCase {

  private static final int CLIENTS = 2;

  private final ByteArrayOutputStream said = new ByteArrayOutputStream();
  private final PrintStream out = new PrintStream(said, true, StandardCharsets.UTF_8);
  private final PeerSetup setup =
      new PeerSetup(
          new ClusterSettings(1, 512, 0, List.of(), Map.of()),
          "hashmap",
          List.of(),
          new LinkEmulator.Conditions(
              Bandwidth.parse("100mbit"), Duration.ofMillis(10), LinkEmulator.Cuts.NONE),
          Path.of("../../python"),
          "python3");

  @Test
  void eachSystemPlaysTheSameRounds() throws Exception {
    PeersBenchmark benchmark =
        orSkip(() -> new PeersBenchmark(EnumSet.allOf(PeerName.class), setup, out));
    benchmark.run(new RoundCase(CLIENTS, 100_000), 1, Duration.ZERO, 1);

    JsonNode systems = new ObjectMapper().readTree(benchmark.json()).path("cases");
    assertThat(systems).hasSize(PeerName.values().length);
    for (JsonNode system : systems) {
      assertThat(system.path("clients").asInt()).isEqualTo(CLIENTS);
      assertThat(system.path("verified").asBoolean())
          .isEqualTo(system.path("client").asText().equals("Python"));
      for (String figure :
          List.of(
              "medianSeconds",
              "firstRoundSeconds",
              "serverCpuSecondsPerRound",
              "clientsCpuSecondsPerRound",
              "serverPeakRssBytes")) {
        assertThat(system.path(figure).asDouble()).as("%s of %s", figure, system).isPositive();
      }
    }
    assertThat(said.toString(StandardCharsets.UTF_8))
        .contains("Anabranch, Java clients", "Anabranch, Python sites", "FLARE", "Flower");
  }

  @Test
  void denseTrainingReachesTheSameAccuracyInEachSystem() throws Exception {
    EnumSet<PeerName> names =
        EnumSet.of(PeerName.ANABRANCH_PYTHON, PeerName.FLARE_TUNED, PeerName.FLOWER_TUNED);
    AccuracyBenchmark benchmark =
        orSkip(() -> new AccuracyBenchmark(names, List.of(Workload.DENSE), setup, out));
    benchmark.run(0.5);

    JsonNode rows = new ObjectMapper().readTree(benchmark.json()).path("accuracy");
    double first = rows.at("/0/accuracies/0").asDouble();
    assertThat(rows)
        .hasSize(names.size())
        .allSatisfy(
            row -> {
              assertThat(row.path("reached").asBoolean()).isTrue();
              assertThat(row.at("/accuracies/0").asDouble())
                  .isBetween(first - 0.005, first + 0.005);
            });
  }

  private static <T> T orSkip(Callable<T> installing) throws Exception {
    try {
      return installing.call();
    } catch (IOException e) {
      return Assumptions.abort("skipped: " + e.getMessage());
    }
  }
}
