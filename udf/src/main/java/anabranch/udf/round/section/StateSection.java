// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.section;

import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;

/**
 * A part of the coordinator's state that is stored under its own name. State without the section
 * leaves it at its defaults. A section may append fields: older readers ignore the extra bytes.
 */
public interface StateSection {
  /** The name under which the section is stored. It must never change. */
  String name();

  void write(DataOutput out) throws IOException;

  /** Reads the section; {@code in} ends where the section ends. */
  void read(DataInputStream in) throws IOException;
}
