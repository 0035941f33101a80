// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

/**
 * Tells from a link's byte count when a download begins. A site may read metadata and then wait for
 * its server to start, so a transfer after a pause counts as a new beginning.
 */
final class DownloadStart {

  /** More than any system needs to connect, and less than any initial model. */
  static final long BEGUN_BYTES = 64 << 10;

  /** More than a waiting site's polls take in {@link #PAUSE_SECONDS}. */
  private static final long IDLE_BYTES = 4 << 10;

  private static final double PAUSE_SECONDS = 1;

  private boolean waiting = true;
  private long bytesWhileWaiting;
  private long bytesAtProgress;
  private double progressAt = Double.POSITIVE_INFINITY;

  /** Takes the next reading, and returns whether a download has just begun. */
  boolean beginsAt(double seconds, long bytes) {
    if (bytes - bytesAtProgress > IDLE_BYTES) {
      bytesAtProgress = bytes;
      progressAt = seconds;
    } else if (seconds - progressAt >= PAUSE_SECONDS) {
      waiting = true;
      bytesWhileWaiting = bytes;
    }
    boolean begins = waiting && bytes - bytesWhileWaiting >= BEGUN_BYTES;
    waiting &= !begins;
    return begins;
  }
}
