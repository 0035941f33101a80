// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.SiteNotice;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.update.Submission;

/** Tells each site that a round closes without it because of a deadline, and names the setting. */
record MissedDeadlines(FederationPolicy policy, CoordinatorState state) {
  void addNotices(OpenRound round, long now) {
    Plan plan = round.plan();
    // Every site downloads every notice, and a cohort too large to be listed always has dropouts.
    boolean unlisted = plan.draw() != null;
    boolean countsLater = !plan.evaluates() && policy.round().trigger().mostStaleness() > 0;
    if (unlisted || countsLater) {
      return;
    }
    boolean expired =
        round.visibleAt() != 0
            && now >= round.visibleAt() + state.features.deadline().durationMillis(round);
    boolean hadRoom = state.isRoundDue(policy) && round.completed() < policy.cohort().size();
    for (String client : round.cohort()) {
      Submission update = round.submissions().get(client);
      if (update != null && update.complete()
          || round.refused().contains(client)
          || state.registry.get(client) == null) {
        continue;
      }
      if (expired || hadRoom && state.notices.missedLastRound(client)) {
        String message =
            expired
                ? missed(client, round)
                : "not awaited, because it has not checked in since it missed round.deadline";
        state.notices.add(new SiteNotice(plan.round(), client, SiteNotice.Kind.MISSED, message));
      }
    }
  }

  private String missed(String client, OpenRound round) {
    Plan plan = round.plan();
    long max = PlanExtras.maxDeadlineMillis(plan);
    if (state.features.deadline().reachesMaximum(client, round)) {
      return "missed round.max-deadline (%s) while still working: raise it, or train less per round"
          .formatted(words(max));
    }
    String missed =
        "missed %s (%s)"
            .formatted(
                plan.evaluates() ? "evaluation.deadline" : "round.deadline",
                words(plan.durationMillis()));
    return max == 0
        ? missed + ": raise it if the site needs more time"
        : missed
            + " without a sign of life: if the site was running, upgrade it or raise that setting";
  }

  private static String words(long millis) {
    if (millis % 3_600_000 == 0) {
      return millis / 3_600_000 + "h";
    }
    if (millis % 60_000 == 0) {
      return millis / 60_000 + "min";
    }
    return millis % 1_000 == 0 ? millis / 1_000 + "s" : millis + "ms";
  }
}
