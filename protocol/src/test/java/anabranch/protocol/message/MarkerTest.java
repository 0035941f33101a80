// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

class MarkerTest {
  @Test
  void markersAreThoseOfTheProtocol() throws IOException {
    String page = Files.readString(Path.of("../docs/protocol.md"));
    for (Marker marker : Marker.values()) {
      assertThat(page).contains("| `%s` | `%s` |".formatted(marker.name(), marker));
    }
  }
}
