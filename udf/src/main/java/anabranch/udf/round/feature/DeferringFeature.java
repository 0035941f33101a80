// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.udf.round.lifecycle.Phase;
import anabranch.udf.round.lifecycle.RoundView;

/** A feature that makes a round wait between its last update and its close. */
public interface DeferringFeature extends RoundFeature {

  /** The phase in which the round waits. */
  Phase phase();

  /** Starts the wait of a round that has its quorum, and returns whether there is one. */
  boolean defer(RoundView round, long now);

  /** Whether others learn of the wait from an announcement. */
  boolean isAnnounced();

  /** Whether the round can close. */
  boolean isComplete();

  long timeoutAt(long now);

  /** Handles the timeout, and returns whether the round closes now. */
  boolean onTimeout(long now);

  /** Everything that was announced can be read. */
  default void onVisible(long now) {}

  default void onCheckpoint(long now) {}
}
