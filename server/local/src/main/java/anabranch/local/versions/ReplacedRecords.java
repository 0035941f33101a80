// SPDX-License-Identifier: Apache-2.0
package anabranch.local.versions;

import anabranch.protocol.Bytes;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Finds the records at the start of a compacted partition that later ones have all replaced.
 * Deleting them has the result of a compaction, which would copy every record that stays.
 */
final class ReplacedRecords {

  /** A record, with the bytes of all earlier ones. A tombstone has the size 0. */
  private record Entry(Bytes key, long offset, long time, long bytesBefore, int size) {}

  /** Records that may not replace others yet. */
  private final Deque<Entry> young = new ArrayDeque<>();

  /** The newest of the other records of each key, in the order of their offsets. */
  private final Map<Bytes, Entry> live = new LinkedHashMap<>();

  private long bytes;
  private long liveBytes;
  private Entry last;

  /** Takes the partition's next committed record. */
  void add(byte[] key, byte[] value, long offset, long time) {
    int size = value == null ? 0 : key.length + value.length;
    young.add(new Entry(Bytes.of(key), offset, time, bytes, size));
    bytes += size;
  }

  /** Lets the records from before this time replace others. */
  void advanceTo(long time) {
    while (!young.isEmpty() && young.peek().time() < time) {
      last = young.remove();
      Entry replaced = live.remove(last.key());
      liveBytes += last.size() - (replaced == null ? 0 : replaced.size());
      if (last.size() > 0) {
        live.put(last.key(), last);
      }
    }
  }

  /** No record before this offset is needed. */
  long firstNeeded() {
    return live.isEmpty() ? 0 : first().offset();
  }

  /** Whether a record that stays, such as the manifest, keeps too much from being deleted. */
  boolean needsCompaction() {
    return !live.isEmpty()
        && last.bytesBefore() + last.size() - first().bytesBefore() > 2 * liveBytes;
  }

  private Entry first() {
    return live.values().iterator().next();
  }
}
