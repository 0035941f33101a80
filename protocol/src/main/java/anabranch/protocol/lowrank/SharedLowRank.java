// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.lowrank;

import anabranch.protocol.Internal;
import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.model.Tensor;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;

/**
 * The preset that projects each matrix onto directions that all clients know, after PowerSGD
 * (Vogels et al., arXiv 1905.13727). The projections are linear, so they can be added under masks.
 *
 * @param rank the number of directions on each side of a large matrix
 */
@Internal
public record SharedLowRank(int rank) {
  public static final String NAME = "shared-low-rank";
  public static final int DEFAULT_RANK = 14;
  public static final int MAX_RANK = 64;

  /** That of release 0.4, which lowers the rank of narrow matrices. */
  public static final int FIRST_LAYOUT = 1;

  /** Sends narrow matrices and output layers whole. */
  public static final int NEWEST_LAYOUT = 2;

  /** By which the members of submitted runs say that they know {@link #NEWEST_LAYOUT}. */
  public static final String LAYOUT_FEATURE = "low-rank-layout-2";

  /** With more, the exact products of a sum would overflow. */
  public static final int MAX_SITES = 1000;

  /** Their sum is 0 unless a mask was wrong. */
  static final int CHECK_WORDS = 8;

  static final int FULL_RANK_FROM = 96;

  private static final int WHOLE_UP_TO = 4096;
  private static final int PRECISE_UP_TO = 128;

  /**
   * Values that are rounded to one step: a whole tensor, or the coefficients of a matrix's rows or
   * of its columns. The grid of the rows is followed by that of the columns.
   *
   * @param rank 0 for a whole tensor
   * @param side the length of each vector
   * @param added the number of elements that a value is computed from
   * @param digits the words of each value
   */
  record Grid(int rank, int side, int added, int digits) {
    int values() {
      return Math.max(1, rank) * side;
    }

    int words() {
      return digits * values() + Directions.STEPS.length;
    }
  }

  /** Returns the preset that these settings ask for, if any. */
  public static Optional<SharedLowRank> of(EncodingSettings settings) {
    String name = settings.preset();
    return name.startsWith(NAME + "(")
        ? Optional.of(
            new SharedLowRank(
                Integer.parseInt(name.substring(NAME.length() + 1, name.length() - 1))))
        : Optional.empty();
  }

  public EncodingSettings settings() {
    return EncodingSettings.dense(NAME + "(" + rank + ")").withErrorFeedback(true);
  }

  /** The number of words in which a client sends a parameter segment. */
  public int words(ModelManifest manifest, Segment segment, int layout) {
    return CHECK_WORDS + grids(manifest, segment, layout).stream().mapToInt(Grid::words).sum();
  }

  /** Whether it matters to this model which layout a round has. */
  public boolean layoutsDiffer(ModelManifest manifest) {
    return manifest.segments().stream()
        .filter(segment -> segment.role() != Role.BUFFER)
        .anyMatch(
            segment ->
                !grids(manifest, segment, FIRST_LAYOUT)
                    .equals(grids(manifest, segment, NEWEST_LAYOUT)));
  }

  /** The width of a word, which leaves each of so many clients about six bits. */
  public static int bits(int sites) {
    return Math.max(Byte.SIZE, 6 + Integer.SIZE - Integer.numberOfLeadingZeros(sites - 1));
  }

  List<Grid> grids(ModelManifest manifest, Segment segment, int layout) {
    List<Grid> grids = new ArrayList<>();
    Iterator<Tensor> tensors = manifest.tensorsOf(segment).iterator();
    for (BoundedError.Shape shape : BoundedError.shapes(manifest, segment, null)) {
      Tensor tensor = tensors.next();
      int size = shape.rows() * shape.columns();
      int sides = shape.rows() + shape.columns();
      // A narrow matrix gets a lower rank, so that it takes no more bits per element than others.
      int own = Math.min(rank, -Math.floorDiv(-rank * size, FULL_RANK_FROM * sides));
      if (size > Math.max(WHOLE_UP_TO, 2 * own * sides)
          && (layout == FIRST_LAYOUT || !WholeTensors.include(tensor, manifest, rank))) {
        grids.add(new Grid(own, shape.rows(), shape.columns(), 1));
        grids.add(new Grid(own, shape.columns(), shape.rows(), 1));
      } else {
        grids.add(new Grid(0, size, 1, size <= PRECISE_UP_TO ? 4 : size <= WHOLE_UP_TO ? 2 : 1));
      }
    }
    return grids;
  }
}
