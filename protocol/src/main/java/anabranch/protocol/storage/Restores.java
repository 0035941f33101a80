// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.storage;

import anabranch.protocol.Internal;
import java.time.Instant;

/**
 * Marks the restore of a backup in the sequence numbers of announcements.
 *
 * <p>A restored server does not know how far the lost rounds went. The upper bits of its sequence
 * numbers therefore take the time of the restore, which exceeds every number that a client has seen
 * and also differs between two restores of one backup.
 */
@Internal
public final class Restores {
  private static final int SHIFT = 24;

  private Restores() {}

  /** The sequence number of the announcement that marks a restore. */
  public static long mark(long newestSequence, Instant now) {
    return Math.max(now.getEpochSecond(), (newestSequence >> SHIFT) + 1) << SHIFT;
  }

  /** Whether a run's server was restored between two announcements. */
  public static boolean follows(long sequence, long seen) {
    return sequence < seen || sequence >> SHIFT != seen >> SHIFT;
  }
}
