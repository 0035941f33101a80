// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.protocol.Internal;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.RunStatus;

/** Says why a run is in its state, for status lines. */
@Internal
public final class StateText {
  private StateText() {}

  /**
   * The job's own text also answers the last command and counts the rollbacks. For a pause, it
   * names a command that does not apply to a submitted run.
   */
  public static String of(Announcement news) {
    RunStatus status = news.status();
    boolean isEnding = status.finishRequested() || news.state() == Announcement.State.FINISHED;
    if (status.pauseRequested() && !isEnding) {
      return news.state() == Announcement.State.PAUSED
          ? "by an operator"
          : "paused after this round by an operator";
    }
    String answer = status.answers() == null ? "" : status.answers().answer();
    return news.displayedReason()
        .replaceFirst("^" + answer, "")
        .replaceFirst("rollbacks so far: " + status.rollbacks() + "(; |$)", "");
  }
}
