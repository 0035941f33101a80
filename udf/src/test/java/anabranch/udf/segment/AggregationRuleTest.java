// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.codec.Reference;
import anabranch.udf.aggregation.FixedPointGrid;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.rule.AggregationRule;
import anabranch.udf.aggregation.rule.AggregationRules;
import anabranch.udf.choice.Choice;
import anabranch.udf.testkit.OneSegment;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** What holds for every rule that a configuration can name. */
class AggregationRuleTest {

  private static final int LENGTH = 8;

  private record Contribution(float[] values, long weight) {}

  static Stream<AggregationRule> rules() {
    return AggregationRules.ALL.all().stream().map(Choice::name).map(AggregationRules.ALL::parse);
  }

  @ParameterizedTest
  @MethodSource("rules")
  void resultDoesNotDependOnTheOrderOfContributions(AggregationRule rule) {
    Random random = new Random(1);
    List<Contribution> contributions = contributions(random, 200);
    float[] expected = combined(rule, contributions);

    for (int i = 0; i < 25; i++) {
      Collections.shuffle(contributions, random);
      assertThat(combined(rule, contributions)).isEqualTo(expected);
    }
  }

  @ParameterizedTest
  @MethodSource("rules")
  void equalContributionsAreTheResult(AggregationRule rule) {
    float[] values = {1, -2, 0.5f, 0, 3, 0.125f, -7, 1024};
    List<Contribution> equal = Collections.nCopies(7, new Contribution(values, 3));

    assertThat(combined(rule, equal))
        .isEqualTo(rule.givesDirection() ? new float[] {1, -1, 1, 0, 1, 1, -1, 1} : values);
  }

  private static float[] combined(AggregationRule rule, List<Contribution> contributions) {
    FixedPointGrid grid = FixedPointGrid.of(15, 1 << 24, 200);
    OneSegment segment =
        new OneSegment(new float[LENGTH]).begin(rule, new Sgd(1), Reference.WEIGHTS, grid);
    contributions.forEach(each -> segment.fold(each.weight(), each.values()));
    return segment.close();
  }

  private static List<Contribution> contributions(Random random, int count) {
    List<Contribution> contributions = new ArrayList<>();
    for (int k = 0; k < count; k++) {
      float[] values = new float[LENGTH];
      for (int i = 0; i < LENGTH; i++) {
        values[i] = (random.nextFloat() - 0.5f) * Math.scalb(1f, random.nextInt(36) - 20);
      }
      contributions.add(new Contribution(values, 1 + random.nextInt(1 << 24)));
    }
    return contributions;
  }
}
