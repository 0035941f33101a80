// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

@EnabledOnOs(OS.LINUX)
class RoundMarksTest {

  /** Who add 1, 2 and 3 in each round: 2 in the mean. */
  private static final int CLIENTS = 3;

  private static final Duration WARM_UP = Duration.ofSeconds(5);

  private final ProcessGroup self = new ProcessGroup(() -> Stream.of(ProcessHandle.current()));

  @TempDir private Path folder;

  @Test
  void roundsLastFromMarkToMarkWithoutThoseThatWarmUp() throws Exception {
    PeerFigures figures = time("100 0\n104 2\n109 4\n110.5 6\n113 8\n");
    assertThat(figures.seconds()).containsExactly(1.5, 2.5);
    assertThat(figures.serverPeakRssBytes()).isPositive();
  }

  @Test
  void whoLeavesAClientOutIsNotTimed() {
    assertThatThrownBy(() -> time("100 0\n101 1.5\n102 3\n103 4.5\n"))
        .hasMessageContaining("after 1 rounds of 3 clients the model has 1.5");
  }

  private PeerFigures time(String marks) throws IOException, InterruptedException {
    Path file = folder.resolve("marks");
    Files.writeString(file, marks);
    return new RoundMarks(file, CLIENTS).time(WARM_UP, 2, () -> {}, self, self);
  }
}
