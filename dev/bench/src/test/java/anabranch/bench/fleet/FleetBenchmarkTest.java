// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.fleet;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.Test;

/** At sizes that say nothing about speed: it plays whole rounds, and tells what it promises. */
class FleetBenchmarkTest {

  @Test
  void tellsWhatFleetsCost() throws Exception {
    ByteArrayOutputStream said = new ByteArrayOutputStream();
    PrintStream out = new PrintStream(said, true, StandardCharsets.UTF_8);
    FleetBenchmark benchmark = new FleetBenchmark(20, 3, List.of("round.limit=100"), out);
    benchmark.run(List.of(100, 4_000));

    JsonNode fleets = new ObjectMapper().readTree(benchmark.json()).path("fleets");
    assertThat(fleets).hasSize(2);
    JsonNode small = fleets.get(0);
    JsonNode large = fleets.get(1);
    assertThat(large.path("clients").asInt()).isEqualTo(4_000);
    for (String time :
        List.of(
            "checkInsPerSecond",
            "updateMicros",
            "roundMillis",
            "snapshotMillis",
            "restoreMillis")) {
      assertThat(large.path(time).asDouble()).as(time).isPositive();
    }
    assertThat(large.path("clientsBytes").asLong())
        .as("16 letters and three numbers for each")
        .isBetween(4_000L * 40, 4_000L * 50);
    assertThat(large.path("changedBytes").asLong())
        .isPositive()
        .isLessThan(large.path("clientsBytes").asLong() / 4);
    assertThat(large.path("planBytes").asInt())
        .as("a random number takes a byte more or less")
        .isCloseTo(small.path("planBytes").asInt(), within(20));
    assertThat(said.toString(StandardCharsets.UTF_8)).contains("4,000 clients: ");
  }
}
