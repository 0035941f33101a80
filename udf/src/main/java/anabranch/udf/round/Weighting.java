// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.Mixing;
import anabranch.protocol.message.SiteNotice;
import anabranch.udf.round.ledger.SiteNotices;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.update.Submission;
import anabranch.udf.round.weighting.UpdateWeighting;
import anabranch.udf.round.weighting.WeightingPolicy;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** Applies the factors of {@code aggregation.weighting} to a round that closes. */
final class Weighting {

  private final WeightingPolicy policy;
  private final SiteNotices notices;
  private double[] factors;

  Weighting(WeightingPolicy policy, SiteNotices notices) {
    this.policy = policy;
    this.notices = notices;
  }

  /** Returns why the round cannot be completed, or an empty string. */
  String compute(OpenRound round) {
    if (!policy.isOn()) {
      return "";
    }
    List<UpdateWeighting.Update> updates = new ArrayList<>();
    round
        .submissions()
        .forEach(
            (client, update) -> {
              if (update.complete() && update.weight() > 0) {
                updates.add(
                    new ReportedUpdate(
                        update,
                        round.plan().training(),
                        policy.maxSteps(),
                        text ->
                            notices.add(
                                new SiteNotice(
                                    round.plan().round(), client, SiteNotice.Kind.CAPPED, text))));
              }
            });
    factors = policy.method().factors(List.copyOf(updates));
    boolean valid =
        factors != null
            && factors.length == updates.size()
            && Arrays.stream(factors).allMatch(f -> f >= 0 && Double.isFinite(f))
            && Arrays.stream(factors).anyMatch(f -> f > 0);
    return valid
        ? ""
        : "aggregation.weighting (%s) must return %d finite, non-negative factors, not all 0"
            .formatted(policy.method().getClass().getName(), updates.size());
  }

  /** The grid has room for scales up to 1, so the largest factor is applied to the mean instead. */
  Mixing apply(OpenRound round, Mixing mixing) {
    if (!policy.isOn()) {
      return mixing;
    }
    double largest = Arrays.stream(factors).max().orElseThrow();
    List<Submission> updates =
        round.complete().stream().filter(update -> update.weight() > 0).toList();
    for (int i = 0; i < factors.length; i++) {
      updates.get(i).discount(updates.get(i).discount() * (factors[i] / largest));
    }
    return new Mixing(mixing.reach() * largest, mixing.kept(), mixing.recalled());
  }
}
