// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.kernel;

import anabranch.protocol.codec.DecodedSegment;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.codec.SegmentDecoder;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.udf.aggregation.FixedPointGrid;
import anabranch.udf.aggregation.rule.AggregationRules;
import anabranch.udf.aggregation.rule.SummingRule;
import org.openjdk.jmh.annotations.Benchmark;
import org.openjdk.jmh.annotations.Param;
import org.openjdk.jmh.annotations.Scope;
import org.openjdk.jmh.annotations.Setup;
import org.openjdk.jmh.annotations.State;

/** The sum alone, of segments that are decoded already; a segment in turn. */
@State(Scope.Thread)
public class FoldKernel {

  private static final int MAX_EXPONENT = 16;
  private static final int WEIGHT = 600;
  private static final FixedPointGrid GRID = FixedPointGrid.of(MAX_EXPONENT, WEIGHT, 100);

  /** The value code makes no difference once it is decoded. */
  @Param({"dense/f32", "rice-10%/f32", "rice-1%/f32"})
  public String encoding;

  @Param({"weighted-mean", "coordinate-count-mean"})
  public String rule;

  private DecodedSegment[] decoded;
  private SummingRule summing;
  private long[][][] sums;
  private int next;

  @Setup
  public void decode() throws MalformedUpdateException {
    SegmentUpdate[] updates = Encoding.named(encoding).encodeAll();
    decoded = new DecodedSegment[updates.length];
    summing = (SummingRule) AggregationRules.ALL.parse(rule);
    sums = new long[updates.length][summing.sums()][Encoding.LENGTH];
    for (int segment = 0; segment < updates.length; segment++) {
      decoded[segment] = new DecodedSegment();
      SegmentDecoder.decode(updates[segment], Encoding.LENGTH, MAX_EXPONENT, decoded[segment]);
    }
  }

  @Benchmark
  public long[][] fold() {
    next = (next + 1) % sums.length;
    summing.add(sums[next], decoded[next], WEIGHT, GRID.scaledWeight(WEIGHT));
    return sums[next];
  }
}
