// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import java.util.stream.Stream;

/**
 * Orders what is done with the averaged version. These orders follow those that publish a version
 * without a checkpoint between them, so the average can be read no later than its announcement.
 */
record Averaging(ModelManifest manifest, FederationPolicy policy, CoordinatorState state) {

  /** Takes in the version that a round has made; blocks that it left alone count once more. */
  void add() {
    long version = state.modelVersion();
    segments()
        .forEach(segment -> state.model.orders().average(segment, policy.average().share(version)));
    if (version % policy.average().every() == 0
        || state.control.endsWith(policy.round(), version)) {
      publish();
    }
  }

  /** Has it published as it stands. */
  void publish() {
    long time = state.model.blocks().stream().mapToLong(BlockVersion::publishedAt).max().orElse(0);
    int slot = policy.average().slot(state.modelVersion());
    segments()
        .forEach(
            segment ->
                state.model.orders().publishAverage(segment, state.modelVersion(), slot, time));
  }

  private Stream<Segment> segments() {
    return policy.average().isOn()
        ? manifest.deployedBlocks().stream().flatMap(block -> manifest.segmentsOf(block).stream())
        : Stream.empty();
  }
}
