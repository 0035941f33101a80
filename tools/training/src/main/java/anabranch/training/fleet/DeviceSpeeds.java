// SPDX-License-Identifier: Apache-2.0
package anabranch.training.fleet;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.apache.commons.math3.distribution.LogNormalDistribution;
import org.apache.commons.math3.distribution.NormalDistribution;

/**
 * How long devices take whose speeds are log-normally distributed.
 *
 * @param seconds that each client takes for an update
 */
public record DeviceSpeeds(List<Double> seconds) {

  /** The middle of the slowest tenth. */
  private static final double SLOW = 0.95;

  public DeviceSpeeds {
    seconds = List.copyOf(seconds);
  }

  /**
   * All quantiles are there, so that seeds differ in who is slow and not in how many are.
   *
   * @param median seconds of the median client
   * @param slowness how many times as long the middle one of the slowest tenth takes, above 1
   */
  public static DeviceSpeeds logNormal(int clients, double median, double slowness, long seed) {
    double spread =
        Math.log(slowness) / new NormalDistribution().inverseCumulativeProbability(SLOW);
    LogNormalDistribution distribution = new LogNormalDistribution(Math.log(median), spread);
    List<Double> seconds = new ArrayList<>();
    for (int i = 0; i < clients; i++) {
      seconds.add(distribution.inverseCumulativeProbability((i + 0.5) / clients));
    }
    Collections.shuffle(seconds, new Random(seed));
    return new DeviceSpeeds(seconds);
  }

  /** Numbers of the slowest tenth of the clients, at least one. */
  public List<Integer> slowest() {
    return IntStream.range(0, seconds.size())
        .boxed()
        .sorted((one, other) -> Double.compare(seconds.get(other), seconds.get(one)))
        .limit(Math.max(1, seconds.size() / 10))
        .toList();
  }
}
