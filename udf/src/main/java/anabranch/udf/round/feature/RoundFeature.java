// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.Mixing;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.round.lifecycle.RoundView;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * A part of the round logic with private state. The core calls every feature at fixed points, in
 * the order of {@link RoundFeatures}. A feature that is not configured does nothing. One with
 * stored state also implements {@link anabranch.udf.round.section.StateSection}.
 */
public interface RoundFeature {

  /** Why a round that has its quorum fails. */
  record Failure(RoundOutcome outcome, String note) {}

  /**
   * A round that has made a version.
   *
   * @param metrics the weighted means of what its clients reported
   * @param last whether it reaches the round limit
   */
  record Commit(RoundView round, Map<String, Double> metrics, boolean last) {}

  /** Applies the configuration, after any stored state has been read. */
  default void connect(FeatureSettings settings) {}

  /** Returns the training settings of the next plan, with this feature's terms. */
  default TrainingSettings addTerms(TrainingSettings training, List<String> cohort) {
    return training;
  }

  /** A training round opens. */
  default void onOpen(RoundView round) {}

  /**
   * A training round is about to close.
   *
   * @param succeeding false if it missed its quorum or an earlier feature has failed it
   */
  default Optional<Failure> beforeClose(RoundView round, boolean succeeding) {
    return Optional.empty();
  }

  /**
   * Decides how far the mean of a successful round moves the model.
   *
   * @param next the decision of the later features and the core
   */
  default Mixing mix(RoundView round, Supplier<Mixing> next) {
    return next.get();
  }

  /** The orders that make and publish the new version have been given. */
  default void onCommit(Commit commit) {}

  /** The open round ends without {@link #beforeClose}, and leaves no trace in the model. */
  default void onAbort() {}

  /** A rollback or rewind has restored older weights. */
  default void onRollback() {}

  /** A record of a closed round was lost, so some segments lack an update that counted. */
  default void onRecordLost() {}
}
