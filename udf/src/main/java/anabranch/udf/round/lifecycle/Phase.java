// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.lifecycle;

/** What the coordinator is doing. The names are stored in savepoints. */
public enum Phase {
  /** Gathering the newest version from the model topic. */
  LOADING,
  /** No plan is open: too few clients, or a pause after a failure. */
  WAITING,
  /** A plan is open. */
  OPEN,
  /** The plan is closed, and its updates are compared with each other. */
  SELECTING,
  /** The plan is closed, and openers are asked for the masks of its sum. */
  UNMASKING,
  /**
   * Too many failures in a row: the next round opens after the longest backoff, as soon as enough
   * clients are there, or at once when one comes with a new session.
   */
  PAUSED,
  /** The configured number of rounds is done. */
  FINISHED
}
