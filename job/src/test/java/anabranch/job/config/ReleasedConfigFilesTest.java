// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Configuration files that release 42278f1d accepted. */
class ReleasedConfigFilesTest {
  private static final Path FIXTURES = Path.of("src/test/resources/releases/42278f1d");

  @ParameterizedTest
  @ValueSource(strings = {"compose", "compressed", "masked", "noise", "all-keys"})
  void everyKeyInTheFileKeepsItsValue(String name) throws Exception {
    List<String> given =
        FederationConfigLoader.effective(FIXTURES.resolve(name + ".yaml"), List.of()).stream()
            .map(value -> value.path() + "=" + value.text())
            .toList();

    assertThat(given).containsAll(Files.readAllLines(FIXTURES.resolve(name + ".values")));
    assertThat(FederationConfigLoader.load(FIXTURES.resolve(name + ".yaml")).policy()).isNotNull();
  }
}
