// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.lowrank.LowRankSum;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.udf.message.Order;
import anabranch.udf.state.Places.Value;
import java.util.Optional;

/** Adds up one parameter segment of a round under {@code shared-low-rank}. */
record LowRankSegment(LowRankSum terms, ModelManifest manifest, Segment segment) {

  /** Adds an update, or the answer of an unmasking server, which has no weight. */
  long[][] add(long[][] before, Order.Fold fold, SegmentUpdate update) {
    long[][] sum = before == null ? new long[1][terms.words(manifest, segment) + 1] : before;
    // A segment that an update has left out arrives as float zeros, and adds only its weight.
    if (update.valueCode() instanceof Hidden) {
      long factor = fold.weight() == 0 ? (long) fold.scale() : Long.signum(fold.weight());
      terms.add(sum[0], update.values(), factor);
    }
    return sum;
  }

  /** Returns the weighted mean and replaces the directions, unless the sum cannot be opened. */
  Optional<ServerStep.Mean> open(long[][] sum, long weight, Value<Bytes> directions) {
    Optional<LowRankSum.Result> result =
        terms.open(manifest, segment, sum[0], weight, directions.get());
    result.ifPresent(opened -> directions.put(opened.directions()));
    return result.map(opened -> RoundMean.whole(opened.mean()));
  }
}
