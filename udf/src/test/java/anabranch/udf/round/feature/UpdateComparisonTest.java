// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.message.GramMatrix;
import java.util.BitSet;
import org.junit.jupiter.api.Test;

class UpdateComparisonTest {

  private static final double[][] PRODUCTS = {{2, 1}, {1, 3}};

  @Test
  void partsThatNobodyWasAskedForChangeNothing() {
    UpdateComparison comparison = new UpdateComparison(7, 2, BitSet.valueOf(new long[] {0b1}));

    comparison.take(GramMatrix.of(7, -1, PRODUCTS));
    comparison.take(GramMatrix.of(7, 1, PRODUCTS));
    comparison.take(GramMatrix.of(8, 0, PRODUCTS));
    comparison.take(GramMatrix.of(7, 0, new double[3][3]));
    assertThat(comparison.isComplete()).isFalse();
    comparison.take(GramMatrix.of(7, 0, PRODUCTS));

    assertThat(comparison.isComplete()).isTrue();
    assertThat(comparison.products()).isDeepEqualTo(PRODUCTS);
  }
}
