// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.avro;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Set;

/** Recognizes the records of release 7e029bc that no current reader accepts. Internal. */
public final class LegacyFingerprints {
  /** What to tell a user who points this release at topics of 7e029bc. */
  public static final String ADVICE =
      "the federation was written by the preview release (7e029bc). Copy it to the current format with"
          + " 'anabranch migrate federation', which leaves the original intact, and run the job"
          + " and all clients with the current release. See docs/migrating.md";

  /** Announcement, ModelManifest, ModelDelta, RoundReport and ClientUpdate. */
  private static final Set<Long> FINGERPRINTS =
      Set.of(
          0xf80965c7f0b68d60L,
          0xac89e2b35d3dff78L,
          0xc9e9bf7cdb1f42cbL,
          0xba9ca53d52dd6595L,
          0x0db9993ab3d5d694L);

  private static final int HEADER_BYTES = 10;
  private static final short MARKER = 0x01C3;

  private LegacyFingerprints() {}

  /** Whether this is the fingerprint of such a record. */
  public static boolean contains(long fingerprint) {
    return FINGERPRINTS.contains(fingerprint);
  }

  /** Whether this is such a record; false for null. */
  public static boolean match(byte[] record) {
    if (record == null || record.length < HEADER_BYTES) {
      return false;
    }
    ByteBuffer header = ByteBuffer.wrap(record).order(ByteOrder.LITTLE_ENDIAN);
    return header.getShort() == MARKER && contains(header.getLong());
  }
}
