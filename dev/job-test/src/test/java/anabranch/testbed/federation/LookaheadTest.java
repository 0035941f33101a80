// SPDX-License-Identifier: Apache-2.0
package anabranch.testbed.federation;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.testbed.federation.ConvexProblem.Result;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Uploads with a small share on the convex problem, with and without lookahead. */
@Tag("full")
class LookaheadTest {

  @ParameterizedTest
  @ValueSource(strings = {"top-k(0.01)", "group-stc(1/25)"})
  void lookaheadConvergesWhereErrorFeedbackAloneDivergesWithAWarning(String preset)
      throws Exception {
    ConvexProblem problem = new ConvexProblem(4);
    String encoding = "encoding.preset=" + preset;

    Result alone = problem.run(encoding, "round.limit=200", "training.steps=20");
    Result ahead =
        problem.run(encoding, "round.limit=200", "training.steps=20", "encoding.lookahead=true");

    assertThat(alone.warnings()).singleElement().asString().contains("encoding.lookahead");
    assertThat(alone.error()).isGreaterThan(1);
    assertThat(ahead.error()).isLessThanOrEqualTo(0.1);
    assertThat(ahead.warnings()).isEmpty();
  }
}
