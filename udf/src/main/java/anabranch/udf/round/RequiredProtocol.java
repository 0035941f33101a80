// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.lowrank.LowRankSum;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Lossless;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.ProtocolVersion;
import anabranch.protocol.message.SiteNotice;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.privacy.MaskedBuffers;
import anabranch.udf.aggregation.optimizer.ControlVariate;
import java.util.List;

/** The protocol that a policy needs. Plans do not adapt to older sites, which are not selected. */
final class RequiredProtocol {
  private static final String REMEDY =
      "too old for this federation's settings: upgrade Anabranch there and restart the site";

  private RequiredProtocol() {}

  static int of(FederationPolicy policy) {
    if (policy.isLowRank() || policy.privacy().protection().masksWideParameters()) {
      return ProtocolVersion.CURRENT;
    }
    TrainingSettings training = policy.training();
    boolean isProtected = policy.privacy().kind().hides() || training.noise() != null;
    // After a rollback, sites must discard this state.
    boolean hasStateAtSites =
        policy.encoding().errorFeedback()
            || PlanExtras.hasLookahead(training)
            || policy.cohort().sampling().firstInnovation() != null
            || policy.aggregation().optimizer() instanceof ControlVariate
            || !MethodTerms.nameIn(training).isEmpty();
    boolean isPacked =
        BoundedError.of(policy.encoding()).isPresent()
            || policy.downlink() != null
                && BoundedError.of(policy.downlink().encoding()).isPresent()
            || Lossless.of(training).orElse(null) == Lossless.ALWAYS;
    return isProtected || hasStateAtSites || isPacked
        ? ProtocolVersion.RELEASE_0_5
        : ProtocolVersion.PLAIN;
  }

  /**
   * Whether a client might answer a plan in an older encoding. Other rounds that were open before
   * an upgrade continue.
   */
  static boolean wouldMisread(ClientCheckIn client, Plan plan) {
    return client.protocol() < ProtocolVersion.RELEASE_0_5
        && (MaskedBuffers.Terms.of(plan).isPresent()
            || LowRankSum.of(plan)
                .filter(sum -> sum.layout() > SharedLowRank.FIRST_LAYOUT)
                .isPresent());
  }

  /** Tells the outdated sites and the operator why those are not part of a round. */
  static void notify(CoordinatorState state, long round) {
    for (String site : state.registry.outdated(Eligibility.MAX_NAMED)) {
      state.notices.add(
          new SiteNotice(
              round,
              site,
              SiteNotice.Kind.OUTDATED,
              "not selected, because its release is " + REMEDY));
    }
  }

  /** Empty if no site is outdated. */
  static String describe(List<String> outdated) {
    return outdated.isEmpty()
        ? ""
        : "the release of %s is %s".formatted(String.join(", ", outdated), REMEDY);
  }
}
