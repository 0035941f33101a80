// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.section;

import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;

/**
 * A part of the coordinator's state that is stored under its own name. State without the section
 * leaves it at its defaults, so these must never change. A section may append fields: older readers
 * ignore the extra bytes.
 */
public interface StateSection {
  /** Writes a value. */
  interface Writer {
    void write(DataOutput out) throws IOException;
  }

  /** Reads a value. */
  interface Reader {
    void read(DataInputStream in) throws IOException;
  }

  /** A section for an object that is replaced when it is read. */
  static StateSection of(String name, Writer writer, Reader reader) {
    return new StateSection() {
      @Override
      public String name() {
        return name;
      }

      @Override
      public void write(DataOutput out) throws IOException {
        writer.write(out);
      }

      @Override
      public void read(DataInputStream in) throws IOException {
        reader.read(in);
      }
    };
  }

  /** The name under which the section is stored. It must never change. */
  String name();

  void write(DataOutput out) throws IOException;

  /** Reads the section; {@code in} ends where the section ends. */
  void read(DataInputStream in) throws IOException;
}
