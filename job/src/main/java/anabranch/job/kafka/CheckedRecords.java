// SPDX-License-Identifier: Apache-2.0
package anabranch.job.kafka;

import anabranch.udf.operator.UnreadableStateException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.zip.CRC32C;
import org.apache.flink.core.io.SimpleVersionedSerializer;
import org.apache.flink.runtime.execution.SuppressRestartsException;

/**
 * Appends a CRC32C to what the Kafka connector stores: offsets, partitions and transactions. A
 * damaged offset would otherwise skip records unnoticed. A record that cannot be read ends the job.
 *
 * @param what the records are, for messages
 * @param <T> the type of the records
 */
record CheckedRecords<T>(SimpleVersionedSerializer<T> connector, String what)
    implements SimpleVersionedSerializer<T> {

  /** Added to the connector's version. It spans two bytes, so one damaged byte cannot remove it. */
  private static final int CHECKED = 0x4342_0000;

  private static final int CONNECTOR_VERSION = 0xffff;

  @Override
  public int getVersion() {
    return CHECKED | connector.getVersion();
  }

  @Override
  public byte[] serialize(T value) throws IOException {
    byte[] bytes = connector.serialize(value);
    return ByteBuffer.allocate(bytes.length + Integer.BYTES)
        .put(bytes)
        .putInt(checksum(getVersion(), bytes))
        .array();
  }

  @Override
  public T deserialize(int version, byte[] stored) {
    byte[] bytes = stored;
    // Release 42278f1d stored the connector's own versions, without checksums.
    if (version != (version & CONNECTOR_VERSION)) {
      bytes = Arrays.copyOf(stored, Math.max(0, stored.length - Integer.BYTES));
      if (stored.length < Integer.BYTES
          || ByteBuffer.wrap(stored).getInt(bytes.length) != checksum(version, bytes)) {
        throw new SuppressRestartsException(
            UnreadableStateException.damaged(what + " do not match their checksum", null));
      }
    }
    int own = version & CONNECTOR_VERSION;
    if (own > connector.getVersion()) {
      throw new SuppressRestartsException(
          UnreadableStateException.newer("%s have format %d".formatted(what, own), null));
    }
    try {
      return connector.deserialize(own, bytes);
    } catch (IOException | RuntimeException e) {
      throw new SuppressRestartsException(
          UnreadableStateException.damaged("%s cannot be read: %s".formatted(what, e), e));
    }
  }

  private static int checksum(int version, byte[] bytes) {
    CRC32C checksum = new CRC32C();
    checksum.update(ByteBuffer.allocate(Integer.BYTES).putInt(version).array());
    checksum.update(bytes);
    return (int) checksum.getValue();
  }
}
