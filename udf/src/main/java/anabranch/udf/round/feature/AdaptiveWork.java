// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.round.section.StateSection;
import anabranch.udf.round.update.Contributions;
import anabranch.udf.round.work.LocalWork;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.List;

/** Shortens local training as {@code training.adaptation} derives from the updates' similarity. */
final class AdaptiveWork implements RoundFeature, StateSection {

  private LocalWork work;

  /** The share of their usual training that the clients of the next round do. */
  private double share = 1;

  @Override
  public void connect(FeatureSettings settings) {
    work = settings.work();
  }

  @Override
  public TrainingSettings addTerms(TrainingSettings training, List<String> cohort) {
    return work.isAdaptive() ? training.less(share) : training;
  }

  @Override
  public void onCommit(Commit commit) {
    Double similarity = commit.metrics().get(Contributions.SIMILARITY);
    if (similarity != null) {
      share = work.next(share, similarity);
    }
  }

  @Override
  public String name() {
    return "local-work";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeDouble(share);
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    share = in.readDouble();
  }
}
