// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

class ImplementationVersionTest {

  @Test
  void versionNamesTheReleaseAndTheCommit() {
    String commit = Files.exists(Path.of("../../.git")) ? "[0-9a-f]{8}" : "unknown";

    assertThat(CommandRun.of("--version").out())
        .containsPattern("^anabranch \\d+\\.\\d+\\.\\d+(\\.dev)? \\(commit " + commit + "\\)\\R");
  }

  @Test
  void commitOfTheLauncherTakesPrecedence() {
    System.setProperty("anabranch.commit", "0123456789abcdef");
    try {
      assertThat(CommandRun.of("--version").out()).contains("(commit 01234567)");
    } finally {
      System.clearProperty("anabranch.commit");
    }
  }
}
