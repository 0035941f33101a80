// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The optional {@code format} of a configuration file. */
class ConfigFormatTest {

  private static final String KEYS = "federation: demo\nkafka.bootstrap-servers: localhost:9092\n";

  @TempDir Path folder;

  private FederationConfig load(String yaml) throws Exception {
    return FederationConfigLoader.load(Files.writeString(folder.resolve("federation.yaml"), yaml));
  }

  @Test
  void fileWithoutFormatHasTheFirst() throws Exception {
    assertThat(load("format: 1\n" + KEYS).policy().settings())
        .isEqualTo(load(KEYS).policy().settings());
  }

  @Test
  void newerFormatIsTheOnlyError() {
    assertThatThrownBy(() -> load(KEYS + "format: 2\nshards: 4\n"))
        .hasMessageContaining("newer release (format 2")
        .hasMessageNotContaining("shards");
  }

  @Test
  void formatIsANumber() {
    assertThatThrownBy(() -> load(KEYS + "format: yaml\n")).hasMessageContaining("found 'yaml'");
  }
}
