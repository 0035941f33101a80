// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import java.util.List;
import java.util.Optional;

/**
 * What the ε of a round report rests on.
 *
 * @param status {@value #ENFORCED}, {@value #SELF_DECLARED} or {@value #WITHDRAWN}; text, so that a
 *     reader accepts values that are added later
 * @param accountedEpsilon the accountant's result, which is no guarantee if the claim is withdrawn;
 *     null while it is unknown
 * @param delta the δ of that ε
 * @param reasons why the claim is self-declared or withdrawn
 */
public record PrivacyClaim(
    String status, Double accountedEpsilon, double delta, List<String> reasons) {
  /** The job clips the updates and adds the noise itself. */
  public static final String ENFORCED = "enforced";

  /** Sites clip or add the noise, and the job cannot verify that they do. */
  public static final String SELF_DECLARED = "self-declared";

  /** Data has influenced public output without noise, so no ε holds. */
  public static final String WITHDRAWN = "withdrawn";

  private static final String WITHDRAWAL_KEY = PlanExtras.PREFIX + "epsilon-withdrawn";

  public PrivacyClaim {
    reasons = reasons == null ? List.of() : List.copyOf(reasons);
  }

  /** Tells clients why no ε holds; an empty reason leaves the settings as they are. */
  public static TrainingSettings withWithdrawal(TrainingSettings training, String reason) {
    return reason.isEmpty() ? training : training.withExtra(WITHDRAWAL_KEY, reason);
  }

  /** Why the job has withdrawn its ε, if the plan says that it has. */
  public static Optional<String> withdrawal(Plan plan) {
    return Optional.ofNullable(plan.training().extra().get(WITHDRAWAL_KEY));
  }
}
