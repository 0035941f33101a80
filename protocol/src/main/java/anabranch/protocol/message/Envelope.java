// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Bytes;

/**
 * A {@link ClientUpdate} record that only the job can read, in its place on {@code <f>.updates}.
 *
 * @param sealed the record, by HPKE
 * @param maskKey of a masked update's {@link Ticket}; else empty
 * @param signature of that ticket, or an opener's of {@code sealed}; else empty
 */
public record Envelope(Bytes sealed, Bytes maskKey, Bytes signature) {

  /** The most that it takes beside the record in it. */
  public static final int OVERHEAD_BYTES = 256;

  /** What envelopes of a federation's updates are sealed for. */
  public static String purpose(String federation) {
    return "anabranch update\0" + federation;
  }
}
