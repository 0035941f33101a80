// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.Mixing;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.SiteNotice;
import anabranch.udf.round.ledger.SiteNotices;
import anabranch.udf.round.lifecycle.RoundView;
import anabranch.udf.round.update.Submission;
import anabranch.udf.round.weighting.UpdateWeighting;
import anabranch.udf.round.weighting.WeightingPolicy;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/** Applies the factors of {@code aggregation.weighting} to a round that closes. */
final class Weighting implements RoundFeature {

  private final SiteNotices notices;
  private WeightingPolicy policy;

  /** Computed and used within one close, so they are never stored. */
  private double[] factors;

  Weighting(SiteNotices notices) {
    this.notices = notices;
  }

  @Override
  public void connect(FeatureSettings settings) {
    policy = settings.weighting();
  }

  @Override
  public Optional<Failure> beforeClose(RoundView round, boolean succeeding) {
    if (!succeeding || !policy.isOn()) {
      return Optional.empty();
    }
    List<UpdateWeighting.Update> updates =
        round.completeByClient().entrySet().stream()
            .filter(entry -> entry.getValue().weight() > 0)
            .map(entry -> reported(round.plan(), entry.getKey(), entry.getValue()))
            .toList();
    factors = policy.method().factors(updates);
    if (factors != null
        && factors.length == updates.size()
        && Arrays.stream(factors)
            .allMatch(factor -> factor >= 0 && factor <= UpdateWeighting.MAX_FACTOR)
        && Arrays.stream(factors).anyMatch(factor -> factor > 0)) {
      return Optional.empty();
    }
    // Clients choose the metrics that factors come from, and no client may stop the job.
    String note =
        "aggregation.weighting (%s) must return %d factors from 0 to 1e9, not all 0"
            .formatted(policy.method().getClass().getName(), updates.size());
    return Optional.of(new Failure(RoundOutcome.ABANDONED, note));
  }

  private UpdateWeighting.Update reported(Plan plan, String client, Submission update) {
    return new ReportedUpdate(
        update,
        plan.training(),
        policy.maxSteps(),
        text -> notices.add(new SiteNotice(plan.round(), client, SiteNotice.Kind.CAPPED, text)));
  }

  /** The grid has room for scales up to 1, so the largest factor is applied to the mean instead. */
  @Override
  public Mixing mix(RoundView round, Supplier<Mixing> next) {
    Mixing mixing = next.get();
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
