// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Bytes;

/** What can be done with ciphertext without the key: add an update to a segment of the model. */
public interface AdditiveCipher {

  /** What the holder of the key can do. Numbers, and their sums, are below 2^25 in magnitude. */
  interface Secret {

    /** As {@link Encryption#publicKey}. */
    String publicKey();

    /** An update, with chance of its own. */
    Bytes encrypt(long[] numbers);

    /** The numbers of a sum. */
    long[] decrypt(Bytes sum, int count);
  }

  /** The most numbers of a segment, so that it fits into a record. */
  int longestSegment();

  /** So many updates may be added to one model. */
  long mostAdditions();

  /** Bytes of a sum of so many numbers. */
  int sumBytes(int count);

  /**
   * Whether bytes can be an update of so many numbers; nothing that can makes {@link #add} fail.
   */
  boolean isUpdate(Bytes update, int count);

  /**
   * The next sum, whose bytes do not depend on the order of updates.
   *
   * @param sum null for none
   */
  Bytes add(Bytes sum, Bytes update, int count);
}
