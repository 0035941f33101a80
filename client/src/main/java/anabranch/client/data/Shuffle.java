// SPDX-License-Identifier: Apache-2.0
package anabranch.client.data;

import java.util.SplittableRandom;

/**
 * Seeded shuffling.
 *
 * @deprecated Use {@code anabranch.training.data.Shuffle}, which gives the same order.
 */
@Deprecated
public final class Shuffle {

  private Shuffle() {}

  public static void inPlace(int[] array, SplittableRandom random) {
    for (int last = array.length - 1; last > 0; last--) {
      int other = random.nextInt(last + 1);
      int moved = array[last];
      array[last] = array[other];
      array[other] = moved;
    }
  }
}
