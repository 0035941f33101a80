// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.version;

import java.io.Serializable;

/**
 * The averaged version: an exponential mean of all versions, which swings less than each of them.
 * Nobody trains from it.
 *
 * @param decay what a version counts beside the next, from 0 to below 1; with 0 no mean is kept
 * @param every versions after which it is published, at least 1
 */
public record AveragePolicy(double decay, int every) implements Serializable {

  public boolean isOn() {
    return decay > 0;
  }

  /**
   * What the newest version counts in the mean, above 0 to 1. The first ones count more, so that
   * the initial model has no part in it.
   *
   * @param modelVersion completed rounds, at least 1
   */
  public double share(long modelVersion) {
    return (1 - decay) / (1 - StrictMath.pow(decay, modelVersion));
  }

  /** Under which of two keys it is published: the one before stays whole until this one is. */
  public int slot(long modelVersion) {
    return (int) ((modelVersion + every - 1) / every % 2);
  }
}
