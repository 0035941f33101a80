// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.RoundProgress;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Decides when the open round's progress is published: only if it has changed, and not for a round
 * that is over within a second. It stores nothing, so a restored job publishes once more.
 */
final class ProgressSchedule {

  private static final long DELAY_MILLIS = 1_000;

  /** Sites read the partition for their receipts, so a large record is published less often. */
  private static final int BYTES_PER_MILLI = 2;

  /** No record says that a site has stopped working, so a round with details is examined again. */
  private static final long RECHECK_MILLIS = 10_000;

  private RoundProgress published;
  private long notBefore;
  private long dueAt = Long.MAX_VALUE;

  /** Something has happened that may have changed the progress. */
  void changed(long now) {
    dueAt = Math.min(dueAt, Math.max(now + DELAY_MILLIS, notBefore));
  }

  /** When {@link #take} is to be called next, or {@link Long#MAX_VALUE}. */
  long dueAt() {
    return dueAt;
  }

  /** Returns the record value to publish now, if there is one. */
  Optional<byte[]> take(long now, Supplier<Optional<RoundProgress>> current) {
    if (now < dueAt) {
      return Optional.empty();
    }
    dueAt = Long.MAX_VALUE;
    RoundProgress progress = current.get().orElse(null);
    if (progress == null) {
      return Optional.empty();
    }
    if (!progress.deliveries().details().isEmpty()) {
      dueAt = now + RECHECK_MILLIS;
    }
    if (progress.equals(published)) {
      return Optional.empty();
    }
    long oldEnoughAt = progress.openedAt().toEpochMilli() + DELAY_MILLIS;
    if (now < oldEnoughAt) {
      dueAt = oldEnoughAt;
      return Optional.empty();
    }
    byte[] value = JsonRecords.encode(progress);
    published = progress;
    notBefore = now + value.length / BYTES_PER_MILLI;
    dueAt = Math.max(dueAt, notBefore);
    return Optional.of(value);
  }
}
