// SPDX-License-Identifier: Apache-2.0
package anabranch.local.versions;

import anabranch.client.topic.ModelIncompleteException;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.model.ModelManifest;
import java.util.Collection;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes the copies of kept versions again from time to time. At the start of the log, they would
 * stand in the way of a {@link VersionDeletion}.
 */
final class CopyRenewal {

  private static final Logger LOG = LoggerFactory.getLogger(CopyRenewal.class);
  private final boolean isOn;

  /** In full versions. A partition is compacted if it grows to twice the ring and the copies. */
  private final int period;

  private List<BlockVersion> newest = List.of();
  private int fullVersions;

  /**
   * @param isEmbedded whether the broker runs in this JVM; other brokers only compact
   */
  CopyRenewal(FederationConfig config, ModelManifest manifest, boolean isEmbedded) {
    isOn =
        isEmbedded
            && !config.kafka().topics().keepUpdates()
            && VersionDeletion.isUsedFor(config, manifest);
    period = 2 * manifest.ring() - 1;
  }

  void take(List<Announcement> news, Collection<KeptVersion> all, VersionCopies copies) {
    for (Announcement announcement : news) {
      // A block that rarely changes is in the way too, so only compaction helps such a model.
      if (announcement.blocks().stream()
          .allMatch(block -> block.isWhole() && !newest.contains(block))) {
        fullVersions++;
      }
      newest = announcement.blocks();
    }
    // Without an open round, the old copies would stay anyway.
    boolean isOpen = !news.isEmpty() && news.get(news.size() - 1).plan() != null;
    if (isOn && isOpen && fullVersions >= period) {
      fullVersions = 0;
      all.forEach(kept -> renew(kept, copies));
    }
  }

  private static void renew(KeptVersion kept, VersionCopies copies) {
    try {
      copies.copy(
          kept.announcement(),
          kept.announcement().blocks().stream()
              .filter(block -> block.isWhole() && kept.copied().get(block.block()))
              .toList(),
          kept.slot());
    } catch (ModelIncompleteException e) {
      // Renewing only saves compaction, so this must not interrupt the keeping of new versions.
      LOG.warn("Cannot renew the copy of version {}: {}", kept.version(), e.getMessage());
    }
  }
}
