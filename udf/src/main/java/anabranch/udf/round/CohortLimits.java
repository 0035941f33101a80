// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.udf.aggregation.rule.SummingRule;
import anabranch.udf.round.update.Contributions;
import java.util.Collection;
import java.util.List;

/** What bounds a cohort beside the policy: a larger one is clamped before its round opens. */
public final class CohortLimits {

  /** Of the 900,000 bytes of a record; the rest is for blocks and settings. */
  private static final int MAX_COHORT_BYTES = 600_000;

  /**
   * What contributions may take of a round's report, beside the ids of its cohort: it must fit into
   * one Kafka record.
   */
  public static final int CONTRIBUTION_BYTES = Contributions.MAX_BYTES;

  /** Half of what an id's lengths, its outcome and the earlier plan that it answered take. */
  private static final int ID_OVERHEAD_BYTES = 8;

  /** Every client reads every plan, so a plan names few. */
  static final int MOST_NAMED = 500;

  private CohortLimits() {}

  /**
   * Whether a plan names a cohort of so many clients. It always does where answers to earlier plans
   * count, since whoever may still answer is listed then, and where updates are compared with each
   * other, since those are few.
   */
  public static boolean isNamed(FederationPolicy policy, int cohort) {
    return cohort <= MOST_NAMED
        || policy.training().noise() != null
        || policy.clientsWeigh()
        || policy.round().trigger().mostStaleness() > 0
        || policy.aggregation().selection().isOn();
  }

  /**
   * Updates of which one segment each fits into a quarter of this machine's heap; a bound only
   * where a rule or a selection looks at all of them at once.
   */
  public static int comparable(ModelManifest manifest, AggregationPolicy aggregation) {
    if (!aggregation.selection().isOn() && aggregation.rule() instanceof SummingRule) {
      return Integer.MAX_VALUE;
    }
    long longest = manifest.segments().stream().mapToInt(Segment::length).max().orElseThrow();
    long updates = Runtime.getRuntime().maxMemory() / 4 / (Float.BYTES * longest);
    return (int) Math.min(Integer.MAX_VALUE, updates);
  }

  /** Clients whose ids fit into one announcement, in the plan and again in the receipts. */
  public static int announceable(List<ClientCheckIn> eligible) {
    return announceable(
        eligible.stream().mapToInt(client -> client.clientId().length()).max().orElseThrow());
  }

  /** The same for ids of at most so many characters. */
  public static int announceable(int longestId) {
    return MAX_COHORT_BYTES / (2 * (longestId + ID_OVERHEAD_BYTES));
  }

  /** A cohort as a round's report lists it: not at all if its ids would fill the record. */
  public static List<String> reportable(Collection<String> cohort) {
    int longest = cohort.stream().mapToInt(String::length).max().orElse(0);
    return cohort.size() <= announceable(longest) ? List.copyOf(cohort) : List.of();
  }
}
