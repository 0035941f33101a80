// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.protocol.message.TrainingSettings;
import java.io.Serializable;
import java.util.List;

/**
 * What the job has to know of a method whose work is done by clients: its name and parameters,
 * which plans pass on, and the settings that it takes.
 *
 * <p>A new one is a record with an {@link anabranch.udf.choice.Choice} on it and a line in {@link
 * TrainingMethods}.
 */
public interface TrainingMethod extends Serializable {

  /** How far a round rests on the one before. */
  enum Continuity {
    /** Any clients may come. */
    NONE,
    /** What clients keep fits together only while they are the same. */
    SAME_CLIENTS,
    /**
     * The same, and the job keeps the sum of all that they have sent: a round with a gap is void.
     */
    SUMMED
  }

  /**
   * Keys of {@code federation.yaml} that it sets and that may not differ, each {@code key=value}.
   */
  default List<String> requires() {
    return List.of();
  }

  /** Those that it sets unless a user has. */
  default List<String> suggests() {
    return List.of();
  }

  default Continuity continuity() {
    return Continuity.NONE;
  }

  /** Whether weights that an update leaves out are pruned ones. */
  default boolean prunes() {
    return false;
  }

  /**
   * @param parameters of the model
   * @throws IllegalArgumentException if it cannot keep a promise with them
   */
  default void requireFits(long parameters, TrainingSettings training) {}
}
