// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.update;

import anabranch.protocol.codec.Reference;
import anabranch.protocol.message.Mixing;
import anabranch.udf.round.staleness.StalenessDiscount;
import anabranch.udf.round.trigger.RoundTrigger;
import java.util.Comparator;
import java.util.List;

/**
 * How updates count together that started from models of different ages.
 *
 * @param normalized whether the mean is divided by the discounts as well
 * @param reference of what clients send
 */
public record AgedUpdates(
    RoundTrigger trigger, StalenessDiscount discounts, boolean normalized, Reference reference) {

  private boolean areMixedInOneByOne() {
    return trigger.mixing() > 0;
  }

  /**
   * Whether an update counts less with each that comes after it, so that it has to wait for all.
   */
  public boolean waitForTheLast() {
    return areMixedInOneByOne() && reference == Reference.WEIGHTS;
  }

  /**
   * The age of what a client started from.
   *
   * @param versions made since
   * @param updates that went into the model since
   */
  public long staleness(long versions, long updates) {
    return areMixedInOneByOne() ? updates : versions;
  }

  /** What the changes of an update are multiplied with. */
  public double discount(long staleness) {
    double discount = discounts.of(staleness);
    return areMixedInOneByOne() ? trigger.mixing() * discount : discount;
  }

  /**
   * Finds how far the updates of a round move the model. Where they wait for the last, each has its
   * discount only now: c_i = α_i·Π(1 − α_j) over all j behind i.
   *
   * @param updates at least one, all that are complete
   */
  public Mixing mix(List<Submission> updates) {
    if (areMixedInOneByOne()) {
      double kept = 1;
      for (Submission update : lastFirst(updates)) {
        double share = update.discount();
        if (waitForTheLast()) {
          update.discount(share * kept);
        }
        kept *= 1 - share;
      }
      return new Mixing(updates.size(), kept, 0);
    }
    if (!normalized) {
      return Mixing.MEAN;
    }
    double weights = 0;
    double discounted = 0;
    for (Submission update : updates) {
      weights += update.weight();
      discounted += update.weight() * update.discount();
    }
    return new Mixing(weights / discounted, 0, 0);
  }

  private static List<Submission> lastFirst(List<Submission> updates) {
    return updates.stream().sorted(Comparator.comparingInt(Submission::place).reversed()).toList();
  }
}
