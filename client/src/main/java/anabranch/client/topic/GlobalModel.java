// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.model.ModelManifest;
import java.util.Map;

/**
 * A version of the global model, verified by the digests of its blocks, or a mean of versions.
 *
 * @param announcement that made it usable; of a mean the newest
 * @param manifest of the model
 * @param weights flat vectors of the blocks that were read, by block index: all, or those of the
 *     deployed model; they must not be changed
 * @param version number of completed rounds behind it
 */
public record GlobalModel(
    Announcement announcement,
    ModelManifest manifest,
    Map<Integer, float[]> weights,
    long version) {

  public GlobalModel {
    weights = Map.copyOf(weights);
  }

  /** The version that the announcement names. */
  public GlobalModel(
      Announcement announcement, ModelManifest manifest, Map<Integer, float[]> weights) {
    this(announcement, manifest, weights, announcement.modelVersion());
  }
}
