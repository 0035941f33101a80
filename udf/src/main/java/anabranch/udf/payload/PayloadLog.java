// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.payload;

import anabranch.protocol.Internal;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.RecordId;
import java.io.Serializable;
import java.util.List;
import java.util.function.BiConsumer;

/**
 * The records that a job has read and may need again. Nothing is kept in the job for that: what is
 * in memory may be forgotten at any time, since the log has it all.
 */
public interface PayloadLog extends Serializable {

  /**
   * Opens the log for a subtask. Those of a job that run in one process share what they remember.
   */
  Access open();

  /** The log as a subtask reaches it. Any thread may call it. */
  interface Access extends AutoCloseable {

    /**
     * Says that this process needs the payloads of a segment; those of others are not remembered.
     */
    void serve(int segment);

    /**
     * Remembers a record that was read and checked.
     *
     * @param size bytes that it takes
     */
    void remember(RecordId id, int size, List<SegmentUpdate> segments);

    /** A payload that is still remembered, or null. */
    SegmentPayload recall(RecordId id, int segment);

    /** Says that a payload has served its purpose. */
    void release(RecordId id, int segment);

    /**
     * Reads a payload again.
     *
     * @param answer told on a thread that reads for others as well, which waits as long as it is
     *     kept: the payload, or null if the log does not have that record any more; or why the log
     *     cannot be read at all
     */
    void read(RecordId id, int segment, BiConsumer<SegmentPayload, Throwable> answer);

    /** Writes a record outside any transaction, and returns once the log has stored it. */
    @Internal
    default void append(OutputRecord record) {
      throw new UnsupportedOperationException("this log can only be read");
    }

    @Override
    void close();
  }
}
