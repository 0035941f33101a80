// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.UploadTerms;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.round.feature.MasksBetweenSites;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.lifecycle.Phase;
import anabranch.udf.round.update.Submission;
import java.util.function.Consumer;

/**
 * Reopens a round whose sites mask among themselves after one of them has lost its key. The round
 * keeps its number, seed and cohort, so the other sites send the same values under new masks.
 */
record KeyRenewal(
    ModelManifest manifest,
    FederationPolicy policy,
    CoordinatorState state,
    RoundClosing closing,
    Announcer announcer) {

  /** Call it before the registry takes the check-in, which can discard the site's parts. */
  void noteCheckIn(ClientCheckIn checkIn) {
    OpenRound round = state.rounds.open();
    MasksBetweenSites masks = state.features.betweenSites();
    String site = checkIn.clientId();
    if (!masks.isOn() || round == null || !round.inCohort(site)) {
      return;
    }
    Submission sent = round.submissions().get(site);
    ClientCheckIn before = state.registry.get(site);
    // Parts of an earlier session may still be on their way.
    boolean hasLostFolder = before != null && before.session() != checkIn.session();
    boolean isLost =
        sent == null
            ? hasLostFolder
            : !sent.complete() && (hasLostFolder || before == null || masks.isBlocked(site, round));
    if (isLost) {
      masks.notePartlyLost(round);
    }
  }

  /**
   * @param abandon ends the round with a note, and opens the next
   */
  void renewIfAsked(long now, Consumer<String> abandon) {
    OpenRound round = state.rounds.open();
    MasksBetweenSites masks = state.features.betweenSites();
    if (state.rounds.phase() != Phase.OPEN || !masks.needsNewKeys(round)) {
      return;
    }
    Noise noise = round.plan().training().noise();
    if (noise != null && noise.by() != Noise.By.JOB && masks.isPartlyLost(round)) {
      // Its first parts can be summed already, so a second update has to be charged as a round.
      abandon.accept("a site has lost its state, and may have sent a part of an update with noise");
      return;
    }
    closing.expireAll(now);
    long planId = state.followingPlanId(round.plan().round(), policy);
    OpenRound next =
        round.reopened(
            UploadTerms.repeat(round.plan(), planId),
            manifest,
            "reopened: a site has restarted, and needs new masks");
    if (round.visibleAt() != 0) {
      // Otherwise a site that keeps restarting would keep the round open for ever.
      next.visible(round.visibleAt());
      state.features.deadline().restart(next, now);
    }
    state.rounds.begin(next);
    next.reckonWithAll(state.registry);
    masks.renew(next);
    announcer.announce(null);
  }
}
