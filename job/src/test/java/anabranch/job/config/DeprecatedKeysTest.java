// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DeprecatedKeysTest {

  private static final String RATE = "aggregation.server-learning-rate";

  @TempDir private Path folder;
  private final List<String> warnings = new ArrayList<>();

  private FederationConfig load(String yaml, String... settings) throws Exception {
    Path file = folder.resolve("federation.yaml");
    Files.writeString(file, "federation: f\nkafka.bootstrap-servers: localhost:9092\n" + yaml);
    return FederationConfigLoader.load(file, List.of(settings), warnings::add);
  }

  @ParameterizedTest
  @CsvSource({
    "aggregation.server-learning-rate: 0.25, aggregation.optimizer: sgd(0.25)",
    "aggregation.server-learning-rate: 1e-4, aggregation.optimizer: sgd(1.0E-4)",
    "aggregation.server-learning-rate: 1, aggregation.optimizer: sgd(1.0)",
    "checkpoint.interval: 1h, checkpoint.interval: 10min",
    "checkpoint.interval: 600001ms, checkpoint.interval: 10min"
  })
  void replacedSettingIsReadAsItsReplacement(String former, String current) throws Exception {
    assertThat(load(former)).isEqualTo(load(current));
    assertThat(warnings).singleElement().asString().contains("line 3", former, current);
  }

  @ParameterizedTest
  @CsvSource({
    "round.parts: atomic",
    "round.parts: independent",
    "hold.budget: auto",
    "hold.budget: 512 mb"
  })
  void removedSettingSaysThatItHasNoEffect(String former) throws Exception {
    assertThat(load(former)).isEqualTo(load(""));
    assertThat(warnings).singleElement().asString().contains(former, "has no effect");
  }

  @Test
  void nestedKeysAndEmptySectionsLoad() throws Exception {
    assertThat(load("hold:\naggregation:\n  server-learning-rate: 2.0\n"))
        .isEqualTo(load("aggregation.optimizer: sgd(2.0)"));
  }

  @ParameterizedTest
  @CsvSource({
    "aggregation.server-learning-rate: 0, a number above 0",
    "aggregation.server-learning-rate:, found nothing",
    "round.parts: some, atomic or independent",
    "hold.budget: 5, auto or a size",
    "checkpoint.interval: 2h, to 10min"
  })
  void invalidValueIsReportedUnderTheKeyAsWritten(String former, String problem) {
    assertThatThrownBy(() -> load(former))
        .isInstanceOf(ConfigException.class)
        .hasMessageContainingAll("line 3: " + former.split(":")[0], problem);
  }

  @Test
  void fileMayGiveBothKeysOnlyIfTheyAgree() throws Exception {
    load(RATE + ": 0.5\naggregation.optimizer: sgd(learning-rate=0.5)");
    assertThat(warnings).hasSize(1);

    for (String both :
        List.of(
            RATE + ": 0.5\naggregation.optimizer: adam",
            "aggregation.optimizer: adam\n" + RATE + ": 0.5")) {
      assertThatThrownBy(() -> load(both))
          .isInstanceOf(ConfigException.class)
          .hasMessageContainingAll(RATE, "adam", "line 3", "line 4", "remove the deprecated key");
    }
  }

  @Test
  void lastSettingOverridesEitherKey() throws Exception {
    FederationConfig adam = load("aggregation.optimizer: adam");
    FederationConfig slow = load("aggregation.optimizer: sgd(0.5)");

    assertThat(load(RATE + ": 0.5", "aggregation.optimizer=adam")).isEqualTo(adam);
    assertThat(warnings).last().asString().contains("aggregation.optimizer overrides", RATE);
    assertThat(load("aggregation.optimizer: adam", RATE + "=0.5")).isEqualTo(slow);
    assertThat(load("", RATE + "=2", "aggregation.optimizer=adam", RATE + "=0.5")).isEqualTo(slow);
  }
}
