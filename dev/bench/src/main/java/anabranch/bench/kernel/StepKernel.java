// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.kernel;

import anabranch.bench.testbed.SyntheticModel;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentTransform;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.aggregation.FixedPointGrid;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.rule.AggregationRules;
import anabranch.udf.aggregation.rule.SummingRule;
import anabranch.udf.segment.RoundMean;
import anabranch.udf.segment.ServerStep;
import java.util.Arrays;
import org.openjdk.jmh.annotations.Benchmark;
import org.openjdk.jmh.annotations.Param;
import org.openjdk.jmh.annotations.Scope;
import org.openjdk.jmh.annotations.Setup;
import org.openjdk.jmh.annotations.State;

/** The next version of a segment out of a round's sum; a segment in turn. */
@State(Scope.Thread)
public class StepKernel {

  private static final int WEIGHT = 600;
  private static final ServerStep STEP = new ServerStep(new Sgd(1), new float[0][], 1);
  private static final FixedPointGrid GRID = FixedPointGrid.of(16, WEIGHT, 100);

  @Param({"weighted-mean", "coordinate-count-mean"})
  public String rule;

  private final float[][] models = new float[Encoding.SEGMENTS][];
  private final ServerStep.Mean[] means = new ServerStep.Mean[Encoding.SEGMENTS];
  private int next;

  @Setup
  public void begin() {
    SummingRule summing = (SummingRule) AggregationRules.ALL.parse(rule);
    ModelManifest manifest = new SyntheticModel(Encoding.LENGTH).manifest();
    SegmentTransform elements =
        SegmentTransform.of(new TransformCode.Plain(), manifest, manifest.segments().get(0));
    float[] parameters = Encoding.parameters();
    for (int segment = 0; segment < Encoding.SEGMENTS; segment++) {
      int from = segment * Encoding.LENGTH;
      models[segment] = Arrays.copyOfRange(parameters, from, from + Encoding.LENGTH);
      long[][] sums = new long[summing.sums()][Encoding.LENGTH];
      for (long[] sum : sums) {
        Arrays.setAll(sum, i -> WEIGHT + ((long) i << 20));
      }
      means[segment] = RoundMean.ofSums(summing, sums, WEIGHT, GRID, elements, Encoding.LENGTH);
    }
  }

  @Benchmark
  public float[] step() {
    next = (next + 1) % Encoding.SEGMENTS;
    models[next] = STEP.next(models[next], means[next], Reference.DELTA);
    return models[next];
  }
}
