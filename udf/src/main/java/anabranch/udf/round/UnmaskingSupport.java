// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.udf.round.section.StateSection;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;

/**
 * Whether the unmasking servers are expected to support the wide buffer encoding.
 *
 * <p>They do not check in, so the job learns this from their answers. A new federation assumes that
 * they do. State from a release without the encoding assumes that they do not, so that upgrading
 * the job first costs no round.
 */
final class UnmaskingSupport implements StateSection {

  private boolean wideBuffers;

  boolean hasWideBuffers() {
    return wideBuffers;
  }

  void assumeWideBuffers() {
    wideBuffers = true;
  }

  /**
   * Learns from a round that closes.
   *
   * @param unmasking null if the round missed its quorum. Sites may have skipped it because their
   *     buffers did not fit, and only another attempt shows whether the servers were upgraded
   */
  void learnFrom(Unmasking unmasking) {
    wideBuffers = unmasking == null || unmasking.showsWideSupport().orElse(wideBuffers);
  }

  @Override
  public String name() {
    return "unmasking-support";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeBoolean(wideBuffers);
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    wideBuffers = in.readBoolean();
  }
}
