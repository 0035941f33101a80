// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import java.util.Arrays;
import java.util.BitSet;
import java.util.List;

/**
 * The elements of a segment that no client trained in a round. They keep their bits.
 *
 * @param edges the first element of each run and the one after its last, ascending; not empty
 */
public record Untrained(List<Integer> edges) {

  public Untrained {
    edges = List.copyOf(edges);
  }

  /** The number of untrained elements. */
  public int count() {
    int count = 0;
    for (int i = 0; i < edges.size(); i += 2) {
      count += edges.get(i + 1) - edges.get(i);
    }
    return count;
  }

  /** The indices of all other elements of a segment with this length, ascending. */
  public int[] trained(int length) {
    BitSet trained = new BitSet(length);
    trained.set(0, length);
    for (int i = 0; i < edges.size(); i += 2) {
      trained.clear(edges.get(i), edges.get(i + 1));
    }
    return trained.stream().toArray();
  }

  /**
   * Copies the untrained elements from one array to another.
   *
   * @param from null for zeros
   */
  public void restore(float[] from, float[] to) {
    for (int i = 0; i < edges.size(); i += 2) {
      int begin = edges.get(i);
      if (from == null) {
        Arrays.fill(to, begin, edges.get(i + 1), 0);
      } else {
        System.arraycopy(from, begin, to, begin, edges.get(i + 1) - begin);
      }
    }
  }
}
