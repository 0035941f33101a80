// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import static anabranch.udf.operator.LoadedSegment.SEGMENT;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Quantization.Value;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.Sparsification.Index;
import anabranch.protocol.codec.TransformCode;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.rule.WeightedMean;
import anabranch.udf.message.Order;
import anabranch.udf.message.RoundTerms;
import anabranch.udf.message.Sealed;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Damped feedback in the operator, with steps that alternate in sign and grow from round 5. */
class DampedDownlinkTest {

  private static final int ROUNDS = 10;

  private interface BeforeRound {
    /** Returns the downlink's share in this round. */
    double run(LoadedSegment segment, int round) throws Exception;
  }

  private static List<Sealed> run(boolean damped, BeforeRound before) throws Exception {
    List<Sealed> versions = new ArrayList<>();
    try (LoadedSegment segment = new LoadedSegment()) {
      for (int round = 1; round <= ROUNDS; round++) {
        double share = before.run(segment, round);
        RoundTerms terms =
            new RoundTerms(
                new WeightedMean(),
                new Sgd(1),
                Reference.DELTA,
                new TransformCode.Plain(),
                LoadedSegment.Q,
                new EncodingSettings(
                    "top-k", Reference.DELTA, Index.SMALLEST, Value.F32, 32, share),
                null,
                0,
                null,
                null,
                null,
                null,
                damped,
                null,
                null);
        segment.stage.order(new Order.Begin(SEGMENT, segment.nextOrder(), terms));
        float size = round < 5 ? 1 : 4;
        segment.payload(round, round % 2 == 0 ? size : -size, 0.625f * size);
        segment.fold(round, 1);
        segment.closeRound(round, round, false);
        versions.add(segment.stage.sealed.get(segment.stage.sealed.size() - 1));
      }
    }
    return versions;
  }

  @Test
  void growthIsReportedOnceAndOnlyUnderDampedFeedback() throws Exception {
    // Round 4 leaves no residual, so the three large steps that count are those of rounds 6 to 8.
    assertThat(run(true, (segment, round) -> 0.5))
        .filteredOn(Sealed::residualGrew)
        .extracting(Sealed::version)
        .containsExactly(8L);
    assertThat(run(false, (segment, round) -> 0.5)).noneMatch(Sealed::residualGrew);
  }

  @Test
  void restoringBeforeEveryRoundGivesTheSameVersions() throws Exception {
    List<Sealed> restored =
        run(
            true,
            (segment, round) -> {
              segment.restore(segment.checkpoint());
              return 0.5;
            });

    assertThat(restored)
        .isEqualTo(run(true, (segment, round) -> 0.5))
        .isNotEqualTo(run(false, (segment, round) -> 0.5));
  }

  @Test
  void anotherPresetStartsTheComparisonAgain() throws Exception {
    assertThat(run(true, (segment, round) -> round < 5 ? 0.5 : 0.4))
        .noneMatch(Sealed::residualGrew);
  }
}
