// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class DownloadStartTest {

  /** The readings, half a second apart, at which a download begins. */
  private static List<Integer> beginnings(long... kilobytes) {
    DownloadStart start = new DownloadStart();
    return IntStream.range(0, kilobytes.length)
        .filter(i -> start.beginsAt(i / 2.0, 1_000 * kilobytes[i]))
        .boxed()
        .toList();
  }

  @Test
  void steadyDownloadBeginsOnceEvenIfTheSiteIsSlowToUseIt() {
    assertThat(beginnings(0, 10, 600, 1_200, 1_800, 1_800, 1_800, 1_801, 1_802)).containsExactly(2);
  }

  @Test
  void downloadAfterMetadataAndAPauseBeginsAgain() {
    assertThat(beginnings(0, 500, 501, 502, 503, 1_100, 1_700)).containsExactly(1, 5);
  }

  @Test
  void slowLinkAndShortStallAreNoPause() {
    assertThat(beginnings(0, 16, 32, 48, 64, 80, 80, 96, 112, 128, 144, 160)).containsExactly(5);
  }
}
