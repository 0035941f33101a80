// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;
import java.util.BitSet;

/**
 * The terms of a masked round in which sites hide their row counts. See "Pooled counts" in {@code
 * docs/protocol.md}.
 */
@Internal
public final class PooledCount {
  /** The masked metric whose weight is that of the site's update. */
  public static final String ROWS = PlanExtras.PREFIX + "rows";

  /** The open metric by which a site raises the rows that a masked metric must rest on. */
  public static final String MIN_ROWS = PlanExtras.PREFIX + "min-rows";

  /** The metric of a round report that has the total weight of the round's updates. */
  public static final String REPORTED = "samples";

  /** The total in a plan that asks for the count instead of updates. */
  public static final long UNKNOWN = 0;

  private static final String KEY = PlanExtras.PREFIX + "pooled-count";

  private PooledCount() {}

  /** Adds the cohort's total. A plan without one names no segments. */
  public static TrainingSettings declare(TrainingSettings training, long total) {
    TrainingSettings terms = training.withExtra(KEY, Long.toString(total));
    return total == UNKNOWN
        ? UploadTerms.withSegments(
            UploadTerms.withMode(terms, UploadTerms.Mode.COMMON), new BitSet())
        : terms;
  }

  /** Whether the weights of the plan's updates travel under the masks. */
  public static boolean isOn(Plan plan) {
    return plan.training().extra().containsKey(KEY);
  }

  /** Whether the plan asks only for the count. */
  public static boolean isAsked(Plan plan) {
    return isOn(plan) && total(plan) == UNKNOWN;
  }

  /** The most that the updates of a plan that {@link #isOn} may weigh together. */
  public static long total(Plan plan) {
    return Long.parseLong(plan.training().extra().get(KEY));
  }
}
