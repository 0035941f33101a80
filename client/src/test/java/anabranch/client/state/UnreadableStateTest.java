// SPDX-License-Identifier: Apache-2.0
package anabranch.client.state;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A link to itself stands for a failing disk: it is neither readable nor known to be absent. */
class UnreadableStateTest {

  @TempDir Path directory;

  @Test
  void unreadableStateIsNotANewOne() throws IOException {
    makeUnreadable("state.json");
    try (StateDirectory state = StateDirectory.open(directory)) {
      assertThatThrownBy(state::read).hasMessageContaining("state.json cannot be read");
    }
  }

  @Test
  void unreadableRunIsNotAnUnknownOne() throws IOException {
    makeUnreadable("run.json");
    try (StateDirectory state = StateDirectory.open(directory)) {
      assertThatThrownBy(state::readRun).hasMessageContaining("run.json cannot be read");
    }
  }

  @Test
  void unreadableMarkerIsNotACompletedMove() throws IOException {
    makeUnreadable("moving-to");
    assertThatThrownBy(() -> RunArchive.complete(directory)).hasStackTraceContaining("moving-to");
  }

  private void makeUnreadable(String name) throws IOException {
    Files.createSymbolicLink(directory.resolve(name), Path.of(name));
  }
}
