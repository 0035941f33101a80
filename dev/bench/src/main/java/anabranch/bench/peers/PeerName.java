// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

/** The systems that are compared. */
public enum PeerName {
  ANABRANCH,
  FLARE,
  FLOWER
}
