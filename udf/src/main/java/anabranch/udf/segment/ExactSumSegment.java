// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.Bytes;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.privacy.StreamedSum;
import anabranch.udf.message.Order;
import java.util.Optional;

/** Adds up the segment that stands for exact sums. */
final class ExactSumSegment {

  private ExactSumSegment() {}

  /**
   * Empty if a size or a mask was wrong.
   *
   * @param model the segment's values before the round
   */
  static Optional<Bytes> open(ModelManifest manifest, long[][] sum, float[] model) {
    return StreamedSum.isOn(manifest) ? StreamedSum.open(sum[0]) : ExactSum.open(sum[0], model);
  }

  /** Adds an update, or the answer of an unmasking server, which has no weight. */
  static long[][] add(long[][] before, Order.Fold fold, Bytes payload) {
    long[] sum = before == null ? null : before[0];
    return new long[][] {
      fold.weight() == 0
          ? ExactSum.addAnswer(sum, payload, (long) fold.scale())
          : ExactSum.addUpdate(sum, payload, Long.signum(fold.weight()))
    };
  }
}
