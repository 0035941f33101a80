// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.udf.round.SegmentMemory;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;

/**
 * What the state of segments takes of this process's heap, all subtasks together. With less a job
 * would end in {@link OutOfMemoryError} in its first rounds, and nobody could tell what it lacks.
 */
final class HeapOfSegments implements AutoCloseable {

  /**
   * A heap that works has as much again for what is on the way, for copies and for the collector.
   */
  private static final int COMFORT = 2;

  private static final double MEBIBYTE = 1 << 20;

  /** Subtasks of a job share its classes in each process. */
  private static final AtomicLong ALL = new AtomicLong();

  private final long bytes;

  private HeapOfSegments(long bytes) {
    this.bytes = bytes;
  }

  /**
   * Takes the heap for a subtask's segments, until it is closed.
   *
   * @param memory of their state
   * @param heap that the process may have, in bytes
   * @throws IllegalStateException if those of the process do not fit, with what would do
   */
  static HeapOfSegments take(
      ModelManifest manifest, List<Segment> own, SegmentMemory memory, long heap) {
    long bytes = memory.heapBytes(own);
    long all = ALL.addAndGet(bytes);
    if (all > heap) {
      ALL.addAndGet(-bytes);
      throw new IllegalStateException(
          ("the model and its sums take at least %.0f MiB of this TaskManager's heap,"
                  + " which has %.0f. Set taskmanager.memory.task.heap.size to %.0f MiB or more,"
                  + " or spread the job over more TaskManagers (%.0f MiB in total), or set"
                  + " state.backend.type: rocksdb, which keeps them on disk")
              .formatted(
                  all / MEBIBYTE,
                  heap / MEBIBYTE,
                  Math.ceil(COMFORT * all / MEBIBYTE),
                  Math.ceil(COMFORT * memory.heapBytes(manifest.segments()) / MEBIBYTE)));
    }
    return new HeapOfSegments(bytes);
  }

  @Override
  public void close() {
    ALL.addAndGet(-bytes);
  }
}
