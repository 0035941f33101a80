// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.Noise;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.UploadTerms;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.round.feature.MasksBetweenSites;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.lifecycle.Phase;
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

  /** Call it before a new session discards the parts that the site has sent. */
  void noteCheckIn(String clientId) {
    OpenRound round = state.rounds.open();
    MasksBetweenSites masks = state.features.betweenSites();
    if (round != null
        && masks.isBlocked(clientId, round)
        && round.submissions().containsKey(clientId)) {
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
      abandon.accept("a site has lost an update with noise after it had sent a part of it");
      return;
    }
    closing.expireAll(now);
    long planId = state.rounds.planId(state.incarnation(), round.plan().round(), policy.settings());
    OpenRound next =
        round.reopened(
            UploadTerms.repeat(round.plan(), planId),
            manifest,
            "reopened: a site has restarted, and needs new masks");
    if (PlanExtras.maxDeadlineMillis(round.plan()) == 0 && round.visibleAt() != 0) {
      // A deadline that the operator has set stays fixed.
      next.visible(round.visibleAt());
    }
    state.rounds.begin(next);
    next.reckonWithAll(state.registry);
    masks.renew(next);
    announcer.announce(null);
  }
}
