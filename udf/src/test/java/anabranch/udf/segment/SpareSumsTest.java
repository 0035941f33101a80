// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class SpareSumsTest {
  private final SpareSums spare = new SpareSums();

  @Test
  void arrayComesBackOnceAndEmpty() {
    long[][] sums = spare.take(1, 3);
    sums[0][2] = 7;
    spare.giveBack(sums);

    assertThat(spare.take(4)).isNotSameAs(sums[0]).hasSize(4);
    assertThat(spare.take(3)).isSameAs(sums[0]).containsExactly(0, 0, 0);
    assertThat(spare.take(3)).isNotSameAs(sums[0]);
  }

  @Test
  void sumsFromElsewhereDoNotPileUp() {
    spare.giveBack(spare.take(1, 3));
    long[][] others = {new long[3], new long[5]};
    spare.giveBack(others);

    spare.take(3);
    assertThat(spare.take(3)).isNotSameAs(others[0]);
    assertThat(spare.take(5)).isNotSameAs(others[1]);
  }
}
