// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.udf.round.lifecycle.ModelHead;
import anabranch.udf.version.AveragePolicy;
import java.util.stream.Stream;

/**
 * Keeps and publishes the running mean of the model versions, whose values the segments store. Its
 * orders follow those that publish a version without a checkpoint between them, so the average can
 * be read no later than its announcement.
 */
public final class Averaging implements RoundFeature {

  private final ModelManifest manifest;
  private final ModelHead model;
  private AveragePolicy policy;

  Averaging(FeatureContext context) {
    this.manifest = context.manifest();
    this.model = context.model();
  }

  @Override
  public void connect(FeatureSettings settings) {
    policy = settings.average();
  }

  /** Takes in the version that a round has made; blocks that it left alone count once more. */
  @Override
  public void onCommit(Commit commit) {
    segments().forEach(segment -> model.orders().average(segment, policy.share(model.version())));
    if (model.version() % policy.every() == 0 || commit.last()) {
      publish();
    }
  }

  /** Has it published as it stands. */
  public void publish() {
    long time = model.blocks().stream().mapToLong(BlockVersion::publishedAt).max().orElse(0);
    int slot = policy.slot(model.version());
    segments()
        .forEach(segment -> model.orders().publishAverage(segment, model.version(), slot, time));
  }

  private Stream<Segment> segments() {
    return policy.isOn()
        ? manifest.deployedBlocks().stream().flatMap(block -> manifest.segmentsOf(block).stream())
        : Stream.empty();
  }
}
