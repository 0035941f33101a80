// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

/** The systems that are compared. */
public enum PeerName {
  /** With minimal Java clients, which check no digest and store nothing. */
  ANABRANCH,
  FLARE,
  FLOWER,
  /** With the shipped Python client. */
  ANABRANCH_PYTHON,
  /** With short polling intervals. */
  FLARE_TUNED,
  /** With the deprecated {@code start_server}, which does not poll. */
  FLOWER_TUNED;

  /** Also the value of {@code --systems}, which ignores case. */
  @Override
  public String toString() {
    return name().replace('_', '-');
  }
}
