// SPDX-License-Identifier: Apache-2.0
package anabranch.client.link;

import java.util.concurrent.TimeUnit;

/**
 * One direction of a client's line. It counts the bytes that go over it, and lets whoever sends or
 * receives them wait as long as they would take on a line of its bandwidth. Safe for several
 * threads: what they send goes one after the other.
 */
public final class BandwidthLimiter {

  /** Time as the limiter sees it. */
  interface Time {
    long nanoTime();

    void sleep(long nanos) throws InterruptedException;
  }

  private static final Time SYSTEM =
      new Time() {
        @Override
        public long nanoTime() {
          return System.nanoTime();
        }

        @Override
        public void sleep(long nanos) throws InterruptedException {
          TimeUnit.NANOSECONDS.sleep(nanos);
        }
      };

  /** A longer delay is a pause of the process, which must not end in a burst. */
  private static final long MAX_CREDIT_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

  private final Bandwidth bandwidth;
  private final Time time;
  private long bytes;

  /** When all that was carried so far will have gone through. */
  private long freeAt;

  /** Overslept time that later bytes may use. JDK 17 rounds every sleep up to a millisecond. */
  private long credit;

  public BandwidthLimiter(Bandwidth bandwidth) {
    this(bandwidth, SYSTEM);
  }

  BandwidthLimiter(Bandwidth bandwidth, Time time) {
    this.bandwidth = bandwidth;
    this.time = time;
    this.freeAt = time.nanoTime();
  }

  /**
   * Returns when so many more bytes have gone over the line.
   *
   * @throws InterruptedException if interrupted meanwhile; they are counted all the same
   */
  public void carry(long more) throws InterruptedException {
    long wait;
    synchronized (this) {
      bytes += more;
      long now = time.nanoTime();
      // Compared by difference: nanoTime may overflow.
      freeAt = now - Math.min(now - freeAt, credit) + bandwidth.nanosFor(more);
      wait = freeAt - now;
      credit = Math.max(0, -wait);
    }
    if (wait > 0) {
      time.sleep(wait);
      synchronized (this) {
        credit = Math.max(0, Math.min(time.nanoTime() - freeAt, MAX_CREDIT_NANOS));
      }
    }
  }

  /** Bytes carried since the beginning. */
  public synchronized long bytes() {
    return bytes;
  }
}
