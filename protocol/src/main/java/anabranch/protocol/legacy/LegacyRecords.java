// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.legacy;

import anabranch.protocol.avro.Records;
import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ModelDelta;
import anabranch.protocol.model.ModelManifest;
import org.apache.avro.Schema;

/**
 * Decodes the model records of release 7e029bc. Check-ins and model segments have not changed and
 * are decoded by {@link Records}. All methods throw {@link UnreadableRecordException} for other
 * bytes.
 */
public final class LegacyRecords {
  private static final LegacySchema OLD_ANNOUNCEMENT = new LegacySchema("Announcement");
  private static final LegacySchema OLD_MANIFEST = new LegacySchema("ModelManifest");
  private static final LegacySchema OLD_DELTA = new LegacySchema("ModelDelta");
  private static final Schema ANNOUNCEMENT = LegacySchema.load("Announcement");
  private static final Schema MANIFEST = LegacySchema.load("ModelManifest");
  private static final Schema DELTA = LegacySchema.load("ModelDelta");

  private LegacyRecords() {}

  /** The manifest digest in the result is still that of the old manifest record. */
  public static Announcement decodeAnnouncement(byte[] bytes) {
    return Records.decodeAnnouncement(OLD_ANNOUNCEMENT.transcode(bytes, ANNOUNCEMENT));
  }

  public static ModelManifest decodeModelManifest(byte[] bytes) {
    return Records.decodeModelManifest(OLD_MANIFEST.transcode(bytes, MANIFEST));
  }

  public static ModelDelta decodeModelDelta(byte[] bytes) {
    return Records.decodeModelDelta(OLD_DELTA.transcode(bytes, DELTA));
  }
}
