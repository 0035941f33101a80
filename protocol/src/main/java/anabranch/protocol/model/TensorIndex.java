// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.model;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Comparator;
import java.util.List;

/**
 * Numbers the tensors of a manifest from 0, block by block, and finds them in its segments. Sets of
 * tensors and of segments are bit sets of those numbers.
 */
public final class TensorIndex {

  /** The elements of a tensor within one segment, counted from the segment's start. */
  private record Piece(int tensor, int begin, int end) {}

  private final List<List<Piece>> pieces = new ArrayList<>();

  public TensorIndex(ModelManifest manifest) {
    manifest.segments().forEach(segment -> pieces.add(new ArrayList<>()));
    int number = 0;
    for (Block block : manifest.blocks()) {
      List<Segment> segments = manifest.segmentsOf(block.index());
      int[] offsets = segments.stream().mapToInt(Segment::offset).toArray();
      for (Tensor tensor : block.tensors()) {
        if (tensor.role().travels()) {
          int found = Arrays.binarySearch(offsets, tensor.offset());
          int first = found >= 0 ? found : Math.max(0, -found - 2);
          place(number, tensor, segments.subList(first, segments.size()));
        }
        number++;
      }
    }
    pieces.forEach(ofSegment -> ofSegment.sort(Comparator.comparingInt(Piece::begin)));
  }

  private void place(int number, Tensor tensor, List<Segment> segments) {
    for (Segment segment : segments) {
      int begin = Math.max(0, tensor.offset() - segment.offset());
      int end = Math.min(segment.length(), tensor.offset() + tensor.size() - segment.offset());
      if (end <= begin) {
        return;
      }
      pieces.get(segment.index()).add(new Piece(number, begin, end));
    }
  }

  /** The tensors that have elements in these segments. */
  public BitSet tensorsIn(BitSet segments) {
    BitSet tensors = new BitSet();
    segments.stream().forEach(at -> pieces.get(at).forEach(piece -> tensors.set(piece.tensor())));
    return tensors;
  }

  /** The segments that have elements of these tensors. */
  public BitSet segmentsOf(BitSet tensors) {
    BitSet segments = new BitSet();
    for (int segment = 0; segment < pieces.size(); segment++) {
      for (Piece piece : pieces.get(segment)) {
        if (tensors.get(piece.tensor())) {
          segments.set(segment);
        }
      }
    }
    return segments;
  }

  /**
   * The runs of a segment's elements that belong to none of these tensors.
   *
   * @return the first element of each run and the one after its last, ascending
   */
  public List<Integer> runsOutside(int segment, BitSet tensors) {
    List<Integer> edges = new ArrayList<>();
    for (Piece piece : pieces.get(segment)) {
      if (tensors.get(piece.tensor())) {
        continue;
      }
      if (!edges.isEmpty() && edges.get(edges.size() - 1) == piece.begin()) {
        edges.set(edges.size() - 1, piece.end());
      } else {
        edges.addAll(List.of(piece.begin(), piece.end()));
      }
    }
    return edges;
  }
}
