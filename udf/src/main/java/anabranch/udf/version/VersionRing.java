// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.version;

import anabranch.protocol.Internal;
import anabranch.protocol.Topic;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.message.OutputRecord;
import java.nio.charset.StandardCharsets;
import java.util.function.Consumer;

/**
 * Applies {@code model.ring} to a model that was published with a smaller ring. Readers find a
 * version by its time and number, so only the keys of its records depend on the ring.
 */
@Internal
public final class VersionRing {

  /** Begins the keys of index records on {@code <f>.receipts}. No client id contains a slash. */
  public static final String INDEX = "/version/";

  private VersionRing() {}

  /**
   * The manifest by which the job chooses keys. Its ring is a multiple of the published one, so
   * versions that {@link Versions} keeps apart never share a key.
   */
  public static ModelManifest widen(ModelManifest published, int configured) {
    return new ModelManifest(
        published.architecture(),
        published.settings(),
        (configured + published.ring() - 1) / published.ring() * published.ring(),
        published.blocks(),
        published.segments(),
        published.stages(),
        published.spans(),
        published.encryption());
  }

  /** The part of an announcement that says which block versions make up its model. */
  public static Announcement entry(Announcement of) {
    return new Announcement(
        of.federation(),
        of.incarnation(),
        of.sequence(),
        of.modelVersion(),
        of.manifest(),
        of.blocks(),
        of.state(),
        "",
        null,
        null);
  }

  /** Indexes a version if the ring outlasts the announcements, of which a round may take two. */
  static void index(Announcement announcement, int ring, long now, Consumer<OutputRecord> out) {
    if (ring > Announcement.RING / 2) {
      out.accept(
          new OutputRecord(
              Topic.RECEIPTS,
              OutputRecord.ANY_PARTITION,
              (INDEX + announcement.modelVersion() % ring).getBytes(StandardCharsets.UTF_8),
              Records.encode(entry(announcement)),
              now));
    }
  }
}
