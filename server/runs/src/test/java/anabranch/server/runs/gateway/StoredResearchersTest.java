// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.gateway;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Opens documents of format 1, which the Python package's tests read too. */
class StoredResearchersTest {
  private static final Path FIXTURE = Path.of("../../python/tests/fixtures/researchers-1");

  private static <T> T reopened(String text, Class<T> type) throws IOException {
    T value = Documents.decode("the fixture", text.getBytes(UTF_8), type);
    assertThat(Documents.JSON.readTree(Documents.encode(value)))
        .isEqualTo(Documents.JSON.readTree(text));
    return value;
  }

  @Test
  void invitationsKeepTheirRightsAndRevocation() throws IOException {
    List<String> lines = Files.readAllLines(FIXTURE.resolve("registry.jsonl"));
    assertThat(reopened(lines.get(2), Researcher.class).sites()).containsExactly("east", "south");
    assertThat(reopened(lines.get(1), Researcher.class).isRevoked()).isFalse();
    assertThat(reopened(lines.get(3), Researcher.class).isRevoked()).isTrue();
  }

  @Test
  void runKeepsItsSubmitterAndProvenance() throws IOException {
    Path run = FIXTURE.resolve("run-store/2");
    String definition = Files.readString(run.resolve(Run.DEFINITION));
    assertThat(reopened(definition, RunDefinition.class).submitter()).isEqualTo("alice");
    reopened(Files.readString(run.resolve(Run.STATUS)), RunStatus.class);
  }
}
