// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.InnovationTerms;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.round.lifecycle.RoundView;
import anabranch.udf.round.sampling.ClientSampling;
import anabranch.udf.round.section.StateSection;
import anabranch.udf.round.section.StoredValues;
import anabranch.udf.round.update.Submission;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.List;
import java.util.function.Supplier;

/** Tells clients that send only what is new which part of the last update the job recalls. */
final class Innovations implements RoundFeature, StateSection {

  private final FeatureContext context;
  private ClientSampling sampling;

  /** The terms of the open or the next round; null if clients send whole updates. */
  private InnovationTerms terms;

  Innovations(FeatureContext context) {
    this.context = context;
  }

  @Override
  public void connect(FeatureSettings settings) {
    sampling = settings.sampling();
  }

  @Override
  public TrainingSettings addTerms(TrainingSettings training, List<String> cohort) {
    InnovationTerms first = sampling.firstInnovation();
    if (first == null) {
      terms = null;
      return training;
    }
    if (terms == null) {
      // A rollback must not reuse the numbers that clients have stored from the undone rounds.
      terms =
          first.inIncarnation(
              context.model().incarnation() + (int) context.rollbacks().getAsLong());
    }
    return terms.in(training);
  }

  @Override
  public Mixing mix(RoundView round, Supplier<Mixing> next) {
    return terms == null ? next.get() : new Mixing(1, 0, terms.recalled());
  }

  @Override
  public void onCommit(Commit commit) {
    if (terms != null) {
      terms =
          sampling.nextInnovation(
              terms, commit.round().complete().stream().map(Submission::metrics).toList());
    }
  }

  @Override
  public void onRollback() {
    terms = null;
  }

  @Override
  public String name() {
    return "innovation";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    StoredValues.writeNullable(InnovationTerms.class, terms, out);
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    terms = StoredValues.readNullable(InnovationTerms.class, in);
  }
}
