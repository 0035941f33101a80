// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import anabranch.protocol.Topic;
import java.nio.ByteBuffer;
import java.util.zip.CRC32C;

/**
 * Where a consumed record lies, and what it was. It identifies a datum: a client, a plan and a part
 * do not, since a replayed record has the same; nor does the place alone, since a topic that was
 * made anew has other records there.
 *
 * @param topic which one
 * @param partition of that topic
 * @param offset in that partition
 * @param checksum of its time and of some of its value
 */
public record RecordId(Topic topic, int partition, long offset, int checksum) {

  private static final int END_BYTES = 1024;

  private static final int NO_PARTITION = -1;

  /**
   * The id of a record that was read. That its bytes are sound Kafka's consumer has seen to, so a
   * few of them tell it from another that lies there since the topic was made anew.
   *
   * @param timestamp of the record, in milliseconds since 1970
   * @param value null for a tombstone
   */
  public static RecordId of(Topic topic, int partition, long offset, long timestamp, byte[] value) {
    CRC32C checksum = new CRC32C();
    checksum.update(ByteBuffer.allocate(Long.BYTES).putLong(timestamp).flip());
    if (value != null) {
      int end = Math.min(value.length, END_BYTES);
      checksum.update(value, 0, end);
      checksum.update(value, value.length - end, end);
    }
    return new RecordId(topic, partition, offset, (int) checksum.getValue());
  }

  /** Written out, because state and key groups must not depend on how a JVM hashes an enum. */
  @Override
  public int hashCode() {
    return (topic.ordinal() * 31 + partition) * 31 + Long.hashCode(offset);
  }

  /**
   * Stands for the segments that an update leaves out because its client has not changed them. No
   * record has this id.
   *
   * @param clientSeed of the client in its round; it becomes the offset
   */
  public static RecordId unchanged(long clientSeed) {
    return new RecordId(Topic.UPDATES, NO_PARTITION, clientSeed, 0);
  }

  /** Whether this is the id of segments that were {@linkplain #unchanged left out}. */
  public boolean isUnchanged() {
    return partition == NO_PARTITION;
  }
}
