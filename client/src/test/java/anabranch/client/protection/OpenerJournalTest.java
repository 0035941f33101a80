// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.privacy.OpenerKey;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The journal of the sums that an unmasking server has opened. */
class OpenerJournalTest {

  private static final Path FIXTURES = Path.of("src/test/resources/releases/42278f1d");

  @Test
  void releasedJournalKeepsItsPlans() {
    assertThat(new Journal(FIXTURES.resolve("opener.journal")).read(Opener::parseNote))
        .containsExactly(
            Map.entry(-8_123_456_789_012_345_677L, "ab".repeat(32) + "cd".repeat(32)),
            Map.entry(42L, "01".repeat(32) + "23".repeat(32)));
  }

  @Test
  void damagedJournalKeepsTheServerFromStarting(@TempDir Path folder) throws IOException {
    OpenerKey key = OpenerKey.read(FIXTURES.resolve("opener-2.key"));
    Path journal = Files.writeString(folder.resolve("notes"), "\n41 ab;\n42;");

    assertThatThrownBy(() -> new Opener(key, 3, null, journal))
        .hasMessageContaining("line 3 of " + journal + " is damaged");
  }
}
