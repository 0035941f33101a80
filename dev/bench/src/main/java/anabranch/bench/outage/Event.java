// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import java.util.Optional;

/**
 * Something that happened in a run.
 *
 * @param at seconds since the run began, without those in which it was stopped
 * @param kind what happened
 * @param site to which site, from 1; 0 if to none
 * @param round in which, or after how many completed ones; 0 if that does not matter
 */
record Event(double at, Kind kind, int site, long round) {

  enum Kind {
    /** The run began, or went on after it was stopped. */
    STARTED,
    /** Sites can read what they are to train. */
    ROUND_OPENED,
    /** A new version of the model can be read. */
    ROUND_COMPLETED,
    /** A round ended without one. */
    ROUND_FAILED,
    /** A site has trained one more epoch. */
    EPOCH_TRAINED,
    /** All of a site's update has arrived. */
    UPDATE_SENT,
    MENDED,
    CUT(MENDED),
    SITE_RESTARTED,
    SITE_KILLED(SITE_RESTARTED),
    TASK_MANAGER_RESTARTED,
    TASK_MANAGER_KILLED(TASK_MANAGER_RESTARTED),
    /** It stands still for longer than anybody waits for its heartbeat, and goes on. */
    TASK_MANAGER_HUNG(TASK_MANAGER_RESTARTED),
    JOB_MANAGER_RESTARTED,
    JOB_MANAGER_KILLED(JOB_MANAGER_RESTARTED),
    BROKER_RESTARTED,
    BROKER_KILLED(BROKER_RESTARTED),
    /** No byte is left on the server's disk, which ends the broker. */
    DISK_FULL(BROKER_RESTARTED);

    private final Kind end;

    Kind() {
      this(null);
    }

    Kind(Kind end) {
      this.end = end;
    }

    /** What ends a fault that begins with this; empty if it is none. */
    Optional<Kind> end() {
      return Optional.ofNullable(end);
    }
  }
}
