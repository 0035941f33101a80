// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SuiteReportTest {

  @TempDir Path folder;

  private static SuiteResult.Key key(SuiteRow row, int seed, int rounds) {
    long rate = row.isTimed() ? 2_000_000 : Long.MAX_VALUE;
    return new SuiteResult.Key(
        SuiteTask.MLP, row, rate, 50, seed, rounds, List.of(row.compression(SuiteTask.MLP)));
  }

  private void store(SuiteRow row, int seed, double seconds, double accuracy) throws IOException {
    List<Double> times = List.of(1.0, 2.0, seconds);
    new SuiteStore(folder)
        .add(
            new SuiteResult(
                key(row, seed, 2),
                "",
                "",
                times,
                times,
                times,
                0,
                List.of(seconds, accuracy),
                seconds * 1e6,
                0));
  }

  @Test
  void bestPeerIsTheFastestThatKeepsTheAccuracy() throws IOException {
    store(SuiteRow.REFERENCE, 1, 80, 84);
    store(SuiteRow.ANABRANCH_LOSSLESS, 1, 60, 83);
    store(SuiteRow.ANABRANCH, 1, 10, 83.5);
    store(SuiteRow.FLARE_ADAQUANT, 1, 5, 83.4);
    store(SuiteRow.FLARE_MIXED, 1, 20, 85);
    store(SuiteRow.FLARE_FLOAT16, 1, 30, 84);
    store(SuiteRow.FLOWER_FLOAT16, 1, 40, 84);

    assertThat(new SuiteReport(folder).write())
        .contains(
            "at 2 Mbit/s | 10.0 | 20.0 | 40.0 | **0.50** |",
            "lossless | 60.0 | – | 80.0 | **0.75** |",
            "| 83.40 (-0.60) | no |");
  }

  @Test
  void ownRowThatLosesAccuracyGetsNoRatio() throws IOException {
    store(SuiteRow.REFERENCE, 1, 80, 84);
    store(SuiteRow.ANABRANCH, 1, 10, 83);
    store(SuiteRow.FLARE_ADAQUANT, 1, 20, 84);

    assertThat(new SuiteReport(folder).write())
        .contains("| 10.0 (does not count) | 20.0 | – | – |");
  }

  @Test
  void signedDenseRoundsHaveARowOfTheirOwn() throws IOException {
    for (SuiteRow row : List.of(SuiteRow.ANABRANCH_SIGNED, SuiteRow.FLARE_DENSE)) {
      double round = row == SuiteRow.FLARE_DENSE ? 2 : 3;
      List<Double> times = List.of(0.0, round, 2 * round);
      SuiteResult.Key key =
          new SuiteResult.Key(SuiteTask.LARGE, row, Long.MAX_VALUE, 0, 1, 2, List.of("dense"));
      new SuiteStore(folder)
          .add(new SuiteResult(key, "", "", times, times, times, 0, List.of(), 0, 0));
    }

    assertThat(new SuiteReport(folder).write())
        .contains("| Seconds per round, signed | 3.0 | 2.0 | – | **1.50** |");
  }

  @Test
  void onlyCommonSeedsAreCompared() throws IOException {
    store(SuiteRow.REFERENCE, 1, 80, 80);
    store(SuiteRow.REFERENCE, 2, 80, 90);
    store(SuiteRow.ANABRANCH, 1, 10, 80);
    store(SuiteRow.ANABRANCH, 2, 30, 90);
    store(SuiteRow.FLARE_ADAQUANT, 1, 40, 80);

    assertThat(new SuiteReport(folder).write()).contains("| 20.0 | 40.0 | – | **0.25** |");
  }

  @Test
  void folderResumesOnlyComparableRuns() throws IOException {
    store(SuiteRow.ANABRANCH, 1, 10, 80);
    SuiteStore store = new SuiteStore(folder);

    assertThat(store.has(key(SuiteRow.ANABRANCH, 1, 2))).isTrue();
    assertThat(store.has(key(SuiteRow.ANABRANCH, 2, 2))).isFalse();
    assertThatThrownBy(() -> store.has(key(SuiteRow.FLARE_MIXED, 1, 10)))
        .hasMessageContaining("use another folder");
  }

  @Test
  void performancePageCanBeUpdatedRepeatedly() throws IOException {
    store(SuiteRow.ANABRANCH, 1, 1234, 80);
    Path page = Files.copy(Path.of("../../docs/benchmarks/README.md"), folder.resolve("page.md"));
    new SuiteReport(folder).insertInto(page);
    String once = Files.readString(page);
    new SuiteReport(folder).insertInto(page);

    assertThat(Files.readString(page))
        .isEqualTo(once)
        .contains("1234.0", "(accuracy.svg)", "## Method");
  }
}
