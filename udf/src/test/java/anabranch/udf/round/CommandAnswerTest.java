// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static anabranch.udf.round.ReleasedCoordinatorStateTest.command;
import static anabranch.udf.testkit.PolicyBuilder.policy;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.RunCommand;
import anabranch.protocol.message.RunStatus;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.Models;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Sites and terminals print the answer to a command, so it must be a whole statement. */
class CommandAnswerTest {

  private final ControlPlane plane = ControlPlane.running(policy().build(), "a", "b");

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          STOP_AFTER | 3 | stop-after: the run ends after 4 completed rounds
          LIMIT      | 9 | limit: the run ends after 9 completed rounds
          LIMIT      | 0 | limit: the run has no round limit
          RESUME     | 0 | resume: the run continues
          EVALUATE   | 0 | evaluate: the model will be evaluated
          FINISH     | 0 | finish: this round is the last: an operator has finished it
          """)
  void answerDuringARoundStatesTheEffect(RunCommand.Action action, long number, String answer) {
    plane.answer("a");
    plane.answer("b");

    plane.receive(command(plane.coordinator().state(), action, number));

    assertThat(plane.announcement().stateReason()).isEqualTo(answer);
    assertThat(plane.announcement().status().answers()).isEqualTo(action);
    assertThat(plane.announcement().status().refusal()).isNull();
  }

  @Test
  void refusalIsAField() {
    plane.receive(command(plane.coordinator().state(), RunCommand.Action.ROLLBACK, 7));

    assertThat(plane.announcement().status().refusal()).isNotBlank();
  }

  @Test
  void jobWithoutStateInheritsTheStatusWhateverTheText() {
    RunStatus paused = new RunStatus(RunStatus.Reason.OPERATOR, 0, 0, true, false, 2, null, null);
    Announcement head = Models.announced(0, 9, 4).withStatus(paused);

    ControlPlane next = ControlPlane.fresh(policy().build(), List.of(head));

    assertThat(next.coordinator().state().control.isPaused()).isTrue();
    assertThat(next.coordinator().state().rollbacks.get()).isEqualTo(2);
  }

  @ParameterizedTest
  @CsvSource({"ROLLBACK", "PAUSE"})
  void noAnswerEndsWithASeparator(RunCommand.Action action) {
    plane.receive(command(plane.coordinator().state(), action, 0));

    assertThat(plane.announcement().stateReason()).startsWith(action.answer()).matches(".*\\w.?");
  }

  @ParameterizedTest
  @CsvSource({
    "'stop-after: ', ''",
    "'evaluate: refused, too early; ', 'evaluate: refused, too early'",
    "'rollbacks so far: 1', 'rollbacks so far: 1'"
  })
  void emptyAnswerOfAnEarlierReleaseIsNotDisplayed(String announced, String displayed) {
    Announcement any = plane.announcement();
    Announcement earlier =
        new Announcement(
            any.federation(),
            0,
            1,
            0,
            any.manifest(),
            any.blocks(),
            any.state(),
            announced,
            null,
            null,
            List.of(),
            List.of(),
            null,
            List.of(),
            null);

    assertThat(earlier.displayedReason()).isEqualTo(displayed);
  }
}
