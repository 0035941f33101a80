// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.Mixing;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PrivacyClaim;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.RoundReport.Cohort;
import anabranch.protocol.message.RoundReport.PlanSummary;
import anabranch.protocol.message.RoundReport.Timing;
import anabranch.udf.round.feature.DifferentialPrivacy;
import anabranch.udf.round.ledger.Notes;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.update.Contributions;
import java.time.Instant;

/** Writes reports of rounds; each has the records and bytes since the one before. */
record RoundReporter(FederationPolicy policy, CoordinatorState state) {

  RoundReport report(
      OpenRound round,
      RoundOutcome outcome,
      String note,
      Contributions contributions,
      Mixing mixing,
      long now) {
    Plan plan = round.plan();
    return report(
        plan.round(),
        plan.assignment().stage(),
        outcome,
        Notes.join(round.note(), note, contributions.note()),
        plan,
        new Cohort(
            round.eligible(),
            round.quorum(policy.round().quorum()),
            CohortLimits.reportable(round.cohort()),
            state.earlier.clients()),
        new Timing(
            Instant.ofEpochMilli(round.openedAt()),
            ifKnown(round.visibleAt()),
            ifKnown(round.firstUpdateAt()),
            Instant.ofEpochMilli(now),
            null),
        contributions,
        mixing);
  }

  RoundReport report(
      long round,
      int stage,
      RoundOutcome outcome,
      String note,
      Plan plan,
      Cohort cohort,
      Timing timing,
      Contributions contributions,
      Mixing mixing) {
    DifferentialPrivacy privacy = state.features.privacy();
    String withdrawal = privacy.withdrawal();
    PrivacyClaim claim = privacy.claim();
    return new RoundReport(
        policy.federation(),
        state.incarnation(),
        round,
        stage,
        outcome,
        state.modelVersion(),
        Notes.join(note, withdrawal.isEmpty() ? "" : "epsilon is withdrawn: " + withdrawal),
        PlanSummary.of(plan),
        cohort,
        timing,
        new RoundReport.Traffic(
            state.traffic.takeUnreported(),
            contributions.payloadBytes(),
            contributions.denseBytes()),
        contributions.metrics(),
        contributions.each(),
        mixing,
        null,
        null,
        // Readers that do not know the claim must not show a withdrawn ε either.
        withdrawal.isEmpty() ? privacy.epsilon() : null,
        state.ledger.takeUnreported(),
        state.ledger.toLedger(),
        claim);
  }

  private static Instant ifKnown(long millis) {
    return millis == 0 ? null : Instant.ofEpochMilli(millis);
  }
}
