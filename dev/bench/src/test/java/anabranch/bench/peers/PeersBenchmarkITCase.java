// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.bench.round.RoundCase;
import anabranch.bench.testbed.ClusterSettings;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/** All three systems, at a size that says nothing about speed. */
@Tag("endurance")
@EnabledIfSystemProperty(named = "endurance", matches = "true")
@EnabledOnOs(OS.LINUX)
class PeersBenchmarkITCase {

  private static final int CLIENTS = 2;

  private final ByteArrayOutputStream said = new ByteArrayOutputStream();
  private final PrintStream out = new PrintStream(said, true, StandardCharsets.UTF_8);

  @Test
  void eachSystemPlaysTheSameRounds() throws Exception {
    PeersBenchmark benchmark = orSkip();
    benchmark.run(new RoundCase(CLIENTS, 100), 1, Duration.ZERO, 1);

    JsonNode systems = new ObjectMapper().readTree(benchmark.json()).path("cases");
    assertThat(systems).hasSize(PeerName.values().length);
    for (JsonNode system : systems) {
      assertThat(system.path("clients").asInt()).isEqualTo(CLIENTS);
      for (String figure :
          List.of(
              "medianSeconds",
              "serverCpuSecondsPerRound",
              "clientsCpuSecondsPerRound",
              "serverPeakRssBytes")) {
        assertThat(system.path(figure).asDouble()).as("%s of %s", figure, system).isPositive();
      }
    }
    assertThat(said.toString(StandardCharsets.UTF_8)).contains("Anabranch", "FLARE", "Flower");
  }

  private PeersBenchmark orSkip() throws InterruptedException {
    try {
      return new PeersBenchmark(
          EnumSet.allOf(PeerName.class),
          new ClusterSettings(1, 512, 0, List.of(), Map.of()),
          "hashmap",
          List.of(),
          out);
    } catch (IOException e) {
      return Assumptions.abort("skipped: " + e.getMessage());
    }
  }
}
