// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

/** How a round ended. */
public enum RoundOutcome {
  /** Quorum reached, new versions published. */
  COMPLETED,
  /** The quorum was missed at the deadline, or became unreachable; the model does not change. */
  QUORUM_MISSED,
  /** Fewer eligible clients than needed, no plan was opened; the model does not change. */
  NO_ELIGIBLE_CLIENTS,
  /** Updates came and every one was rejected; the model does not change. */
  ALL_REJECTED,
  /**
   * The job started without state, or from a state with another configuration, while this round was
   * open; the model does not change.
   */
  ABANDONED,
  /** Too few openers answered in time for the sum of masked updates; the model does not change. */
  NOT_OPENED,
  /** Clients have measured the model, and trained nothing; it does not change. */
  EVALUATED;

  /** What an operator does about it; empty where all went well. */
  public String advice() {
    return switch (this) {
      case COMPLETED, EVALUATED -> "";
      case QUORUM_MISSED ->
          "Too few updates arrived. Fix the cause of any skip or rejection; if sites are slow, raise round.deadline.";
      case NO_ELIGIBLE_CLIENTS ->
          "Too few sites are eligible. Training resumes when more check in.";
      case ALL_REJECTED -> "Every update was skipped or rejected. Fix the reported causes.";
      case ABANDONED ->
          "The job restarted, or a record or a site is missing. The next round replaces this one.";
      case NOT_OPENED -> "Too few unmasking servers answered. Check their logs.";
    };
  }
}
