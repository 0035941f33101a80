// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.SessionNote;
import anabranch.protocol.message.SiteNotice;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Client {@code a} gets a second session during a round. */
class SharedNameTest {
  private static final long FIRST = UpdateBuilder.session("a");
  private static final long SECOND = 1;

  private final ControlPlane plane =
      ControlPlane.running(PolicyBuilder.policy().cohort(2).minAvailable(2).build(), "a", "b");

  private void checkIn(long session, ClientCheckIn.Status status) {
    plane.receive(
        new RecordHeader.CheckIn(
            UpdateBuilder.id(900), new ClientCheckIn("a", session, status, 100, 0, "")));
  }

  private void answer(String client, long session) {
    plane.send(UpdateBuilder.answer(client, plane.plan()).session(session));
  }

  private void finishRound() {
    answer("b", UpdateBuilder.session("b"));
  }

  private List<SiteNotice> notices() {
    return plane.output.drafts.get(plane.output.drafts.size() - 1).notices();
  }

  private List<SessionNote> notes() {
    return notices().stream().flatMap(notice -> SessionNote.of(notice).stream()).toList();
  }

  private boolean operatorIsTold() {
    return notices().stream().anyMatch(notice -> notice.kind() == SiteNotice.Kind.REPLACED);
  }

  @Test
  void receiptNamesTheNewSessionAndALateUpdateOfTheOldOneIsNoAlarm() {
    checkIn(SECOND, ClientCheckIn.Status.READY);
    answer("a", FIRST);
    answer("a", SECOND);
    finishRound();
    assertThat(notes())
        .containsExactly(new SessionNote("a", SessionNote.tag(FIRST), "cd2662154e6d76b2"));
    assertThat(operatorIsTold()).isFalse();
  }

  @Test
  void receiptNamesTheOldSessionIfThatHadDeliveredBeforeItLeft() {
    answer("a", FIRST);
    checkIn(FIRST, ClientCheckIn.Status.LEAVING);
    checkIn(SECOND, ClientCheckIn.Status.READY);
    answer("a", SECOND);
    finishRound();
    assertThat(notes())
        .containsExactly(new SessionNote("a", SessionNote.NONE, SessionNote.tag(FIRST)));
    assertThat(operatorIsTold()).isFalse();
  }

  @Test
  void operatorIsToldIfTheOldSessionAnswersALaterRound() {
    checkIn(SECOND, ClientCheckIn.Status.READY);
    answer("a", SECOND);
    finishRound();
    answer("a", FIRST);
    answer("a", SECOND);
    finishRound();
    assertThat(operatorIsTold()).isTrue();
  }

  @Test
  void replacedProcessLeavesWithoutItsSuccessor() {
    checkIn(SECOND, ClientCheckIn.Status.READY);
    checkIn(FIRST, ClientCheckIn.Status.LEAVING);
    answer("a", SECOND);
    finishRound();
    assertThat(plane.coordinator().state().modelVersion()).isEqualTo(1);
    assertThat(operatorIsTold()).isTrue();
  }
}
