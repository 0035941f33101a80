// SPDX-License-Identifier: Apache-2.0
package anabranch.client.data;

import java.util.Arrays;
import java.util.SplittableRandom;
import java.util.stream.IntStream;

/**
 * The training and held-out samples of one client.
 *
 * @deprecated Use {@code anabranch.training.data.LocalData}, which splits samples in the same way.
 */
@Deprecated
public record LocalData(Dataset train, Dataset heldOut) {

  public static final double DEFAULT_SHARE = 0.1;

  public LocalData {
    if (train.size() == 0) {
      throw new IllegalArgumentException("there are no samples to train on");
    }
    if (!train.shape().equals(heldOut.shape()) || train.classes() != heldOut.classes()) {
      throw new IllegalArgumentException(
          "held-out samples have shape %s and %d classes, but training samples have shape %s and %d classes"
              .formatted(heldOut.shape(), heldOut.classes(), train.shape(), train.classes()));
    }
  }

  public static LocalData withoutHeldOut(Dataset samples) {
    return new LocalData(samples, samples.subset(new int[0]));
  }

  public static LocalData split(Dataset samples, long seed) {
    return split(samples, DEFAULT_SHARE, seed);
  }

  /** Holds out a random share of the samples, but leaves at least one for training. */
  public static LocalData split(Dataset samples, double share, long seed) {
    if (!(share >= 0 && share < 1)) {
      throw new IllegalArgumentException(
          "the share to hold out must be at least 0 and below 1, not " + share);
    }
    int held = (int) Math.min(Math.round(share * samples.size()), samples.size() - 1L);
    if (held <= 0) {
      return withoutHeldOut(samples);
    }
    int[] order = IntStream.range(0, samples.size()).toArray();
    Shuffle.inPlace(order, new SplittableRandom(seed));
    return new LocalData(
        samples.subset(Arrays.stream(order, held, order.length).sorted().toArray()),
        samples.subset(Arrays.stream(order, 0, held).sorted().toArray()));
  }
}
