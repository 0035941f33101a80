// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.scalefl;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.experiments.Comparison;
import java.util.List;
import org.junit.jupiter.api.Test;

class CifarLongRunsTest {

  private static String besideAClearLead(Double... leads) {
    return CifarLongRuns.verdict(
        List.of(new Comparison(List.of(5.0, 6.0, 7.0)), new Comparison(List.of(leads))));
  }

  @Test
  void claimHoldsOnlyIfEveryBoundIsAboveZero() {
    assertThat(besideAClearLead(1.0, 1.2, 0.9)).isEqualTo("holds");
    assertThat(besideAClearLead(-1.0, 4.0, 2.0)).startsWith("holds for the means");
    assertThat(besideAClearLead(9.0)).startsWith("holds for the means");
    assertThat(besideAClearLead(1.0, -4.0, 2.0)).isEqualTo("does not hold");
  }
}
