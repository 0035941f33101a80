// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.client.link.Bandwidth;
import anabranch.client.link.BandwidthLimiter;
import anabranch.protocol.Internal;
import anabranch.protocol.Topics;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.model.Block;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.ModelKey;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/**
 * A {@link GlobalModel} whose blocks are read on request, because all may not fit into the heap.
 *
 * @param source returns the flat vectors of the given blocks, or throws {@link
 *     ModelIncompleteException}
 */
@Internal
public record StreamedModel(
    Announcement announcement,
    ModelManifest manifest,
    long version,
    Function<List<Integer>, Map<Integer, float[]>> source) {

  /** Blocks are fetched together up to this many elements; a larger block is fetched alone. */
  public static final long GROUP_ELEMENTS = 1 << 23;

  /** An announced version. A cache keeps what it has read, so each request gets its own. */
  public static StreamedModel of(
      KafkaConnection connection,
      Topics topics,
      ModelKey key,
      Announcement announcement,
      ModelManifest manifest) {
    return new StreamedModel(
        announcement,
        manifest,
        announcement.modelVersion(),
        blocks -> {
          try (ModelCache cache =
              new ModelCache(connection, topics, new BandwidthLimiter(Bandwidth.UNLIMITED), key)) {
            return cache.bringUpToDate(announcement, blocks);
          }
        });
  }

  /** A model that is in memory already. */
  public static StreamedModel of(GlobalModel model) {
    return new StreamedModel(
        model.announcement(), model.manifest(), model.version(), blocks -> model.weights());
  }

  /** Reads all deployed blocks at once. */
  public GlobalModel deployed() {
    return new GlobalModel(
        announcement, manifest, source.apply(manifest.deployedBlocks()), version);
  }

  /**
   * Reads every block, unless the model is encrypted.
   *
   * @throws ModelIncompleteException if one is missing or does not match its digest
   */
  public void verify() {
    if (manifest.encryption() != null) {
      return;
    }
    List<Integer> group = new ArrayList<>();
    long elements = 0;
    for (Block block : manifest.blocks()) {
      if (!group.isEmpty() && elements + block.size() > GROUP_ELEMENTS) {
        source.apply(List.copyOf(group));
        group.clear();
        elements = 0;
      }
      group.add(block.index());
      elements += block.size();
    }
    source.apply(group);
  }
}
