// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import java.lang.ref.SoftReference;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;

/**
 * Passes the arrays of a round's sums on to the next round. They have at least twice the model's
 * size, and live long enough to become old garbage, which only a full collection frees.
 *
 * <p>Sums are changed in place, so a state backend never shares those that it hands out with a
 * running snapshot. The collector may take the spare ones whenever the heap is short.
 */
final class SpareSums {
  private SoftReference<Map<Integer, Spare>> byLength = new SoftReference<>(null);

  private static final class Spare {
    final Deque<long[]> arrays = new ArrayDeque<>();

    /** No more come back than were taken, because some kinds of sums are made elsewhere. */
    long taken;
  }

  /** Returns zeros. */
  long[] take(int length) {
    Spare spare = all().computeIfAbsent(length, missing -> new Spare());
    spare.taken++;
    long[] array = spare.arrays.poll();
    if (array == null) {
      return new long[length];
    }
    Arrays.fill(array, 0);
    return array;
  }

  long[][] take(int arrays, int length) {
    long[][] sums = new long[arrays][];
    Arrays.setAll(sums, array -> take(length));
    return sums;
  }

  /** Takes back sums that nothing refers to any more, or null. */
  void giveBack(long[][] sums) {
    for (int array = 0; sums != null && array < sums.length; array++) {
      Spare spare = all().get(sums[array].length);
      if (spare != null && spare.taken > 0) {
        spare.taken--;
        spare.arrays.add(sums[array]);
      }
    }
  }

  private Map<Integer, Spare> all() {
    Map<Integer, Spare> spare = byLength.get();
    if (spare == null) {
      spare = new HashMap<>();
      byLength = new SoftReference<>(spare);
    }
    return spare;
  }
}
