// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import anabranch.bench.round.RoundCase;

/**
 * What the Python sites of one run do. The model and the loop are in workload.py.
 *
 * @param training whether sites train on Fashion-MNIST, or add their number to every parameter
 * @param compression {@link #DENSE}, or one of the system's {@link PythonPeer#compressions}
 */
record Workload(int sites, int parameters, boolean training, String compression) {

  static final String DENSE = "dense";

  private static final int TRAINING_SITES = 4;
  private static final int MLP_PARAMETERS = 785 * 1024 + 1025 * 256 + 257 * 10;

  /** More than a system's heartbeats, and less than any compressed update of the MLP. */
  private static final int LEAST_COMPRESSED_BYTES = 4_096;

  static Workload synthetic(RoundCase size) {
    return new Workload(size.clients(), size.parameters(), false, DENSE);
  }

  static Workload fashionMnist(String compression) {
    return new Workload(TRAINING_SITES, MLP_PARAMETERS, true, compression);
  }

  boolean dense() {
    return compression.equals(DENSE);
  }

  /** What a site's link must carry in each direction per round. */
  long leastBytes() {
    return dense() ? (long) Float.BYTES * parameters : LEAST_COMPRESSED_BYTES;
  }
}
