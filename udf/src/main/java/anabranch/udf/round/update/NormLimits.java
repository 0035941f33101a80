// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.update;

import anabranch.udf.round.clipping.Clipping;
import java.util.List;
import java.util.function.ToDoubleFunction;
import java.util.stream.DoubleStream;

/**
 * By what updates of a round are scaled down. Buffers are measured apart, since a client could hide
 * anything in them.
 *
 * @param clipping that decides
 * @param usualPull upper quartile of weight times norm
 * @param usualBuffers the same of buffers
 */
public record NormLimits(Clipping clipping, double usualPull, double usualBuffers) {

  /** While updates still come. */
  public static NormLimits early(Clipping clipping) {
    return new NormLimits(clipping, Double.POSITIVE_INFINITY, Double.POSITIVE_INFINITY);
  }

  /**
   * When all are there.
   *
   * @param updates at least one that counts
   * @param earlier what to compare them with beside each other
   */
  public static NormLimits of(Clipping clipping, List<Submission> updates, RecentPulls earlier) {
    return new NormLimits(
        clipping,
        usual(updates, Submission::norm, earlier.ofChanges()),
        usual(updates, Submission::bufferNorm, earlier.ofBuffers()));
  }

  /** Who has nothing to say tells nothing of how much others may. */
  private static double usual(
      List<Submission> updates, ToDoubleFunction<Submission> norm, DoubleStream earlier) {
    double[] pulls =
        DoubleStream.concat(
                earlier,
                updates.stream()
                    .mapToDouble(update -> update.weight() * norm.applyAsDouble(update)))
            .filter(pull -> pull > 0)
            .sorted()
            .toArray();
    return pulls.length == 0 ? 0 : Quartile.upper(pulls);
  }

  /** What the changes of an update are multiplied with, from 0 to 1. */
  public double scale(Submission update) {
    return scale(update, update.norm(), usualPull);
  }

  /**
   * What its buffers are multiplied with, from 0 to 1. A fixed limit is for changes alone; buffers
   * are then taken from the middle of all clients.
   */
  public double bufferScale(Submission update) {
    return clipping.isFixed() ? 1 : scale(update, update.bufferNorm(), usualBuffers);
  }

  private double scale(Submission update, double norm, double usual) {
    double limit = clipping.limit(Math.max(1, update.weight()), usual);
    return norm <= limit ? 1 : limit / norm;
  }
}
