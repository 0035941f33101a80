// SPDX-License-Identifier: Apache-2.0
package anabranch.api;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Programs written for a recorded release still work. See {@code docs/api.md}. */
class ReleasedApiTest {

  @ParameterizedTest
  @MethodSource("anabranch.api.Baseline#all")
  void javaApiIsCompatible(Baseline release, @TempDir Path scratch) throws Exception {
    List<String> breaks =
        JavaApi.breaks(release.lines("java.txt"), getClass().getClassLoader(), scratch);

    assertNone(breaks, release);
  }

  @ParameterizedTest
  @MethodSource("anabranch.api.Baseline#all")
  void commandLinesAreAccepted(Baseline release) throws Exception {
    assertNone(CommandApi.breaks(release.lines("commands.txt"), CommandApi.programs()), release);
  }

  @Test
  void newOptionsOfBenchmarksAndExperimentsStayOutOfTheNextBaseline() throws Exception {
    List<String> released = new ArrayList<>();
    for (Baseline release : Baseline.all().toList()) {
      release.lines("commands.txt").forEach(line -> released.add(line.split(":")[0]));
    }

    assertThat(CommandApi.record(CommandApi.programs()))
        .map(line -> line.split(":")[0])
        .filteredOn(name -> name.matches("anabranch (bench|experiment) .*"))
        .isNotEmpty()
        .filteredOn(name -> !released.contains(name))
        .as("options whose description must begin with '%s'", CommandApi.UNSUPPORTED)
        .isEmpty();
  }

  @ParameterizedTest
  @MethodSource("anabranch.api.Baseline#all")
  void settingsAreAccepted(Baseline release) throws Exception {
    assertNone(ConfigApi.breaks(release.lines("config.txt")), release);
  }

  private static void assertNone(List<String> found, Baseline release) throws IOException {
    List<String> breaks = new ArrayList<>(found);
    breaks.removeAll(release.accepted());
    assertThat(breaks)
        .withFailMessage(
            "These changes break programs written for %s. Keep the old form as deprecated:%n%s",
            release, String.join("\n", breaks))
        .isEmpty();
  }
}
