// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ConfigErrorsTest {

  @TempDir private Path directory;

  @Test
  void allErrorsAreToldAtOnceWithTheirLines() {
    Path file =
        Configurations.write(
            directory.resolve("federation.yaml"),
            """
            federation: my federation
            round:
              dead-line: 2min
              quorum: 5
            cohort:
              size: 3
            training:
              epochs: ten
            """);

    assertThatThrownBy(() -> FederationConfigLoader.load(file))
        .isInstanceOf(ConfigException.class)
        .hasMessage(
            file
                + """
                : 5 errors
                  line 3: round.dead-line: no such key; the nearest is round.deadline
                  line 1: federation: found 'my federation', expected 1 to 100 characters of A-Z a-z 0-9 _ -
                  kafka.bootstrap-servers: is missing; expected host:port, or several separated by commas
                  line 8: training.epochs: found 'ten', expected an integer from 1 to 1000000
                  line 4: round.quorum: 5 is more than cohort.size, 3\
                """);
  }

  @ParameterizedTest
  @CsvSource({
    "round.quorom, round.quorum",
    "deadline, round.deadline",
    "cohort.deadline, round.deadline",
    "cohort.minimum-samples, cohort.min-samples",
    "Federation, federation",
    "kafka.bootstrap.servers, kafka.bootstrap-servers"
  })
  void unknownKeyIsAnsweredWithTheNearest(String path, String nearest) {
    assertThat(Configurations.error(path + "=1"))
        .isEqualTo("--set: %s: no such key; the nearest is %s".formatted(path, nearest));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "seed=1.5",
        "cohort.size=0",
        "cohort.size=",
        "cohort.size=99999999999999999999",
        "cohort.over-selection=0.9",
        "model.ring=1",
        "model.max-exponent.parameters=65",
        "round.deadline=120",
        "round.deadline=2 months",
        "round.deadline=0s",
        "round.deadline=99999999999999d",
        "round.late=COUNT",
        "cohort.required-memory=256",
        "cohort.required-memory=lots",
        "cohort.required-memory=99999999999999tb",
        "aggregation.rule=mean",
        "aggregation.optimizer=sgd(1000001)",
        "training.learning-rate=NaN",
        "training.learning-rate=0",
        "training.momentum=1",
        "encoding.preset=top_k",
        "curriculum.time-weight=1.01",
        "checkpoint.dir=",
        "report.similarity=maybe",
        "kafka.bootstrap-servers=localhost",
        "kafka.properties=x"
      })
  void valueThatIsNotAllowedIsShownWithWhatIs(String setting) {
    String path = setting.substring(0, setting.indexOf('='));
    String found = setting.substring(path.length() + 1);

    assertThat(Configurations.error(setting))
        .startsWith("--set: %s: found '%s', expected ".formatted(path, found));
  }

  @ParameterizedTest
  @CsvSource({
    "encoding.preset=bounded-error(0.9), error must be 0.01 to 0.7",
    "downlink.preset=bounded-error(0), error must be 0.01 to 0.7",
    "encoding.preset=qsgd(1), bits must be 2 to 16"
  })
  void presetArgumentOutOfRangeIsAnsweredWithTheRange(String setting, String range) {
    assertThat(Configurations.error(setting)).endsWith("; " + range);
  }

  @Test
  void wrongValueOfOneKeyIsNotReportedAgainForThoseThatFollowIt() {
    assertThat(Configurations.wrongPaths("cohort.size=ten")).containsExactly("cohort.size");
  }

  @Test
  void sectionIsNoValueAndValueIsNoSection() {
    assertThat(Configurations.error("round=5"))
        .isEqualTo("--set: round: found '5', expected keys below it");
    assertThat(Configurations.error("round.deadline.seconds=5"))
        .isEqualTo("--set: round.deadline.seconds: no such key; round.deadline takes one value");
  }

  @Test
  void settingWithoutEqualsSignIsRefused() {
    assertThat(Configurations.error("cohort.size"))
        .isEqualTo("--set: found 'cohort.size', expected key=value");
  }

  @Test
  void keyGivenTwiceIsRefusedWithBothLines() {
    assertThat(
            Configurations.fileError(
                directory.resolve("federation.yaml"),
                """
                federation: mnist
                kafka.bootstrap-servers: localhost:9092
                cohort.size: 3
                cohort:
                  size: 4
                """))
        .isEqualTo("line 5: cohort.size: duplicate key, first set on line 3");
  }

  @Test
  void listForOneValueIsRefused() {
    assertThat(
            Configurations.fileError(
                directory.resolve("federation.yaml"),
                """
                federation: mnist
                kafka:
                  bootstrap-servers: a:9092
                cohort.size: [2, 3]
                """))
        .isEqualTo("line 4: cohort.size: found a list, expected one value");
  }

  @Test
  void keyWithoutValueIsRefused() {
    assertThat(
            Configurations.fileError(
                directory.resolve("federation.yaml"),
                """
                federation:
                kafka.bootstrap-servers: localhost:9092
                """))
        .startsWith("line 1: federation: found nothing, expected ");
  }

  @ParameterizedTest
  @ValueSource(strings = {"federation: [a", "federation: a: b", "\tfederation: a", "{}}"})
  void brokenYamlIsToldOnceWithItsLine(String yaml) {
    assertThat(Configurations.fileError(directory.resolve("federation.yaml"), yaml))
        .startsWith("line 1: invalid YAML: ");
  }

  @Test
  void endlessNestingIsRefused() {
    String yaml = "a: " + "{b: ".repeat(100_000) + "1" + "}".repeat(100_000);

    assertThat(Configurations.fileError(directory.resolve("federation.yaml"), yaml))
        .startsWith("file: invalid YAML: ");
  }

  @Test
  void secondDocumentIsRefused() {
    assertThat(
            Configurations.fileError(
                directory.resolve("federation.yaml"), "federation: a\n---\nfederation: b\n"))
        .isEqualTo("line 3: found a second YAML document, expected one");
  }

  @Test
  void fileThatIsNoTextIsRefused() throws Exception {
    Path file = Files.write(directory.resolve("federation.yaml"), new byte[] {(byte) 0xff, 0});

    assertThatThrownBy(() -> FederationConfigLoader.load(file))
        .isInstanceOf(ConfigException.class)
        .hasMessageContaining("is not UTF-8 text");
  }
}
