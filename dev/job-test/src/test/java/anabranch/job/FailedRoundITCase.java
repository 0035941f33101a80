// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.job.testkit.MeanOracle;
import anabranch.job.testkit.Participants;
import anabranch.job.testkit.PublishedVersions;
import anabranch.job.testkit.RecordedFederation;
import anabranch.job.testkit.RecordedUpdates;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Receipt;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReport;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("full")
class FailedRoundITCase {

  private static final int MAX_EXPONENT = 16;
  private static final int STRIDE = 11;
  private static final int ROUNDS = 3;

  @Test
  void roundWithoutQuorumLeavesNoTraceAndTheMeansOfTheOthersAreExactWithinTheSchemesBound()
      throws Exception {
    try (LocalFederation federation =
        RecordedFederation.prepare("round.deadline=15s", "round.retry.backoff=100ms")) {
      try (Participants participants = new Participants(federation, 14)) {
        participants.with((plan, records) -> {
          int sent = plan.round() == 1 ? records.size() / 2 : records.size();
          return records.subList(0, sent);
        });
        federation.submit(JobStart.PLAIN.at(2));
        participants.play(ROUNDS, RecordedFederation.PATIENCE);
        federation.stopWithSavepoint();
      }
      PublishedVersions published = PublishedVersions.read(federation);

      RoundReport failed = published.reports().get(0);
      assertThat(failed.outcome()).isEqualTo(RoundOutcome.QUORUM_MISSED);
      assertThat(failed.modelVersion()).isZero();
      assertThat(failed.total().expired()).isEqualTo(failed.total().received()).isPositive();
      Announcement afterFailure =
          published.announcements().stream()
              .filter(a -> a.receipts() != null)
              .findFirst()
              .orElseThrow();
      assertThat(afterFailure.blocks()).isEqualTo(published.announcements().get(1).blocks());
      assertThat(afterFailure.receipts().receipts())
          .extracting(Receipt::outcome)
          .containsOnly(Outcome.EXPIRED);

      RoundReport completed = published.reports().get(1);
      assertThat(completed.outcome()).isEqualTo(RoundOutcome.COMPLETED);
      assertThat(completed.contributions()).hasSize(RecordedUpdates.CLIENTS);
      MeanOracle oracle = new MeanOracle(MAX_EXPONENT);
      assertThat(oracle.bound()).isLessThan(1e-9);
      int checked = 0;
      for (int version = 1; version <= ROUNDS; version++) {
        checked += oracle.check(published, version + 1, version, STRIDE);
      }
      assertThat(checked).isGreaterThan(90_000);
    }
  }
}
