// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import static anabranch.job.testkit.RecordedFederation.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.job.testkit.Await;
import anabranch.job.testkit.Participants;
import anabranch.job.testkit.PublishedVersions;
import anabranch.job.testkit.RecordedFederation;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.protocol.message.Announcement;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A savepoint meets a new federation with the same name, model and initial weights. */
@Tag("full")
class EarlierFederationITCase {

  @Test
  void savepointIsRefusedUnlessItIsRewoundOntoUnusedTopics() throws Exception {
    JobStart fromPilot;
    Announcement last;
    try (LocalFederation pilot = RecordedFederation.prepare();
        Participants participants = new Participants(pilot, 41)) {
      pilot.submit(JobStart.PLAIN);
      participants.play(2, PATIENCE);
      last = participants.newest();
      fromPilot = JobStart.PLAIN.from(pilot.stopWithSavepoint());
    }

    try (LocalFederation used = RecordedFederation.prepare();
        Participants participants = new Participants(used, 42)) {
      assertRefused(used, fromPilot);
      used.submit(JobStart.PLAIN);
      participants.play(1, PATIENCE);
      used.cancel();
      assertRefused(used, fromPilot.rewinding());
    }

    try (LocalFederation unused = RecordedFederation.prepare();
        Participants participants = new Participants(unused, 43)) {
      unused.submit(fromPilot.rewinding());
      Announcement back = participants.watch("the pilot's model", PATIENCE, a -> a.sequence() > 0);
      assertThat(back.blocks()).isEqualTo(last.blocks());
      participants.play(3, PATIENCE);
      unused.cancel();
      assertThat(PublishedVersions.read(unused).announcements())
          .extracting(Announcement::modelVersion)
          .containsOnly(0L, 2L, 3L);
    }
  }

  private static void assertRefused(LocalFederation federation, JobStart start) throws Exception {
    federation.submit(start);
    Await.until("the job fails", PATIENCE, () -> federation.failure().isPresent());
    assertThat(federation.failure().orElseThrow())
        .hasStackTraceContaining("belongs to another federation named 'demo'");
  }
}
