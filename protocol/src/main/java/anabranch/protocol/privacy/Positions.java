// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.codec.Dense;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.IndexCode;
import anabranch.protocol.codec.Seeded;
import anabranch.protocol.codec.SegmentTransform;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import java.util.stream.IntStream;

/**
 * The elements of a segment that all clients of a round send. Positions that each client chose
 * itself would tell of its data, and most of them would be in one update alone.
 *
 * @param code dense, or drawn by the plan's seed
 * @param length coefficients of the segment
 */
public record Positions(IndexCode code, int length) {

  /** Those of a plan with this encoding and seed; buffers are always sent whole. */
  public static Positions of(
      ModelManifest manifest, Segment segment, EncodingSettings encoding, long planSeed) {
    if (segment.role() == Role.BUFFER) {
      return new Positions(new Dense(), segment.length());
    }
    Sparsification sparse = encoding.ofBlock(manifest, segment.block()).sparsification();
    return new Positions(
        sparse.index() == Sparsification.Index.SEEDED
            ? new Seeded(planSeed + segment.index(), sparse.fraction())
            : new Dense(),
        SegmentTransform.of(encoding.transformation().code(planSeed), manifest, segment)
            .coefficients());
  }

  /** Rising. */
  public int[] elements() {
    return code instanceof Seeded seeded
        ? seeded.draw(length)
        : IntStream.range(0, length).toArray();
  }

  public int count() {
    return code instanceof Seeded ? elements().length : length;
  }
}
