// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.registry;

/**
 * When to tell how many clients are there while the first round waits for more. Not with each that
 * comes: many may come at once, and an announcement costs a transaction.
 */
public final class FirstClients {

  private static final long PAUSE_MILLIS = 3_000;

  private int told;
  private long tellAt = Long.MAX_VALUE;

  /** So many have checked in. */
  public void counted(int clients, long now) {
    if (clients == told) {
      tellAt = Long.MAX_VALUE;
    } else if (tellAt == Long.MAX_VALUE) {
      tellAt = now + PAUSE_MILLIS;
    }
  }

  /** When {@link #tells} may be true, or {@link Long#MAX_VALUE}. */
  public long dueAt() {
    return tellAt;
  }

  /** Whether to announce the number now; the next call tells of another. */
  public boolean tells(int clients, long now) {
    if (now < tellAt) {
      return false;
    }
    tellAt = Long.MAX_VALUE;
    told = clients;
    return true;
  }
}
