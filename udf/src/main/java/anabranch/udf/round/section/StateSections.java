// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.section;

import anabranch.udf.message.Fields;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInput;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.DataOutputStream;
import java.io.IOException;
import java.util.Map;
import java.util.TreeMap;

/** Stores the named sections of the coordinator's state, each as its name, length and bytes. */
public final class StateSections {
  private final Map<String, StateSection> known = new TreeMap<>();

  /** Written by a newer release, and kept so that the next upgrade finds them again. */
  private final Map<String, byte[]> unknown = new TreeMap<>();

  /** Registers a section and returns it. */
  public <T extends StateSection> T add(T section) {
    if (known.putIfAbsent(section.name(), section) != null) {
      throw new IllegalArgumentException("duplicate state section '" + section.name() + "'");
    }
    return section;
  }

  public void write(DataOutput out) throws IOException {
    Map<String, byte[]> all = new TreeMap<>(unknown);
    for (StateSection section : known.values()) {
      ByteArrayOutputStream bytes = new ByteArrayOutputStream();
      section.write(new DataOutputStream(bytes));
      all.put(section.name(), bytes.toByteArray());
    }
    out.writeInt(all.size());
    for (Map.Entry<String, byte[]> section : all.entrySet()) {
      out.writeUTF(section.getKey());
      Fields.writeArray(section.getValue(), out);
    }
  }

  public void read(DataInput in) throws IOException {
    for (int left = in.readInt(); left > 0; left--) {
      String name = in.readUTF();
      byte[] bytes = Fields.readArray(in);
      StateSection section = known.get(name);
      if (section == null) {
        unknown.put(name, bytes);
        continue;
      }
      try {
        section.read(new DataInputStream(new ByteArrayInputStream(bytes)));
      } catch (IOException e) {
        throw new IOException(
            "section '%s' of the coordinator state is damaged: restore an earlier checkpoint or savepoint"
                .formatted(name),
            e);
      }
    }
  }
}
