// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.model.Digest;
import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;

/** How fields are written that several messages, or the coordinator's state, have in common. */
public final class Fields {

  private static final Topic[] TOPICS = Topic.values();
  private static final int TRUSTED_LENGTH = 4 << 20;

  private Fields() {}

  public static void writeId(RecordId id, DataOutput out) throws IOException {
    out.writeByte(id.topic().ordinal());
    out.writeInt(id.partition());
    out.writeLong(id.offset());
    out.writeInt(id.checksum());
  }

  public static RecordId readId(DataInput in) throws IOException {
    return new RecordId(TOPICS[in.readByte()], in.readInt(), in.readLong(), in.readInt());
  }

  public static void writeBytes(Bytes bytes, DataOutput out) throws IOException {
    out.writeInt(bytes.length());
    out.write(bytes.array(), bytes.offset(), bytes.length());
  }

  public static Bytes readBytes(DataInput in) throws IOException {
    return Bytes.of(readArray(in));
  }

  public static void writeArray(byte[] bytes, DataOutput out) throws IOException {
    out.writeInt(bytes == null ? -1 : bytes.length);
    if (bytes != null) {
      out.write(bytes);
    }
  }

  public static byte[] readArray(DataInput in) throws IOException {
    int length = in.readInt();
    return length < 0 ? null : readFully(in, length);
  }

  /**
   * Reads {@code length} bytes. A large array grows as its bytes arrive, so that a damaged length
   * reaches the end of the input instead of exhausting the heap.
   */
  public static byte[] readFully(DataInput in, int length) throws IOException {
    byte[] bytes = new byte[Math.min(length, TRUSTED_LENGTH)];
    in.readFully(bytes);
    while (bytes.length < length) {
      int read = bytes.length;
      bytes = Arrays.copyOf(bytes, (int) Math.min(length, 2L * read));
      in.readFully(bytes, read, bytes.length - read);
    }
    return bytes;
  }

  public static void writeDigest(Digest digest, DataOutput out) throws IOException {
    out.write(digest.toBytes());
  }

  public static Digest readDigest(DataInput in) throws IOException {
    byte[] bytes = new byte[Digest.LENGTH];
    in.readFully(bytes);
    return Digest.of(bytes);
  }

  /** In the order of their names, so that equal states give equal bytes. */
  public static void writeMetrics(Map<String, Double> metrics, DataOutput out) throws IOException {
    out.writeInt(metrics.size());
    for (Map.Entry<String, Double> metric : new TreeMap<>(metrics).entrySet()) {
      out.writeUTF(metric.getKey());
      out.writeDouble(metric.getValue());
    }
  }

  public static Map<String, Double> readMetrics(DataInput in) throws IOException {
    int size = in.readInt();
    Map<String, Double> metrics = new HashMap<>();
    for (int i = 0; i < size; i++) {
      metrics.put(in.readUTF(), in.readDouble());
    }
    return metrics;
  }

  public static void writeInts(int[] values, DataOutput out) throws IOException {
    out.writeInt(values.length);
    for (int value : values) {
      out.writeInt(value);
    }
  }

  public static int[] readInts(DataInput in) throws IOException {
    byte[] bytes = readFully(in, Math.multiplyExact(in.readInt(), Integer.BYTES));
    int[] values = new int[bytes.length / Integer.BYTES];
    ByteBuffer.wrap(bytes).asIntBuffer().get(values);
    return values;
  }

  /** In one piece: a segment of a model has a hundred thousand. */
  public static void writeFloats(float[] values, DataOutput out) throws IOException {
    byte[] bytes = new byte[values.length * Float.BYTES];
    ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer().put(values);
    writeArray(bytes, out);
  }

  public static float[] readFloats(DataInput in) throws IOException {
    byte[] bytes = readArray(in);
    float[] values = new float[bytes.length / Float.BYTES];
    ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer().get(values);
    return values;
  }
}
