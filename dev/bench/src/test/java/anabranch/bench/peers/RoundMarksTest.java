// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RoundMarksTest {

  @TempDir private Path folder;

  @BeforeEach
  void trainOneRound() throws IOException {
    append("1.received", "100 0\n");
    append("2.received", "101 0\n");
    append("1.trained", "1 0.25\n");
    append("2.trained", "2 0.5\n");
  }

  @Test
  void roundEndsWhenTheLastSiteHasTheNextVersion() throws IOException {
    RoundMarks marks = new RoundMarks(folder, 2, true);
    append("1.received", "104.5 1.5\n");
    append("2.received", "103 1.");
    assertThat(marks.newest()).isZero();

    append("2.received", "5\n");

    assertThat(marks.newest()).isOne();
    assertThat(marks.seconds(1)).isEqualTo(3.5);
    assertThat(marks.trainingSeconds(1)).isEqualTo(0.75);
  }

  @ParameterizedTest
  @ValueSource(strings = {"1.0", "1.4999", "nan"})
  void versionThatIsNotTheMeanIsRefused(String mean) throws IOException {
    append("1.received", "102 1.5\n");
    append("2.received", "102 " + mean + "\n");

    assertThatThrownBy(new RoundMarks(folder, 2, true)::newest)
        .hasMessageContainingAll("after round 1, site 2", "instead of 1.5");
    assertThat(new RoundMarks(folder, 2, false).newest()).isOne();
  }

  private void append(String name, String text) throws IOException {
    Files.writeString(
        folder.resolve(name), text, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
  }
}
