// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.section;

import anabranch.udf.message.Layout;
import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.util.Map;
import java.util.TreeMap;

/** Encodings that several sections share. */
public final class StoredValues {

  private StoredValues() {}

  public static <T> void writeNullable(Class<T> type, T value, DataOutput out) throws IOException {
    out.writeBoolean(value != null);
    if (value != null) {
      Layout.of(type).write(value, out);
    }
  }

  public static <T> T readNullable(Class<T> type, DataInput in) throws IOException {
    return in.readBoolean() ? Layout.of(type).read(in) : null;
  }

  public static void writeCounts(Map<String, Long> counts, DataOutput out) throws IOException {
    out.writeInt(counts.size());
    for (Map.Entry<String, Long> entry : counts.entrySet()) {
      out.writeUTF(entry.getKey());
      out.writeLong(entry.getValue());
    }
  }

  public static Map<String, Long> readCounts(DataInput in) throws IOException {
    Map<String, Long> counts = new TreeMap<>();
    for (int left = in.readInt(); left > 0; left--) {
      counts.put(in.readUTF(), in.readLong());
    }
    return counts;
  }
}
