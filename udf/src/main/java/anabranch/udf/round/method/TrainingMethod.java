// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Declaration;
import anabranch.udf.choice.DeclaresCapabilities;
import java.io.Serializable;
import java.util.ArrayList;
import java.util.List;

/**
 * What the job has to know of a method whose work is done by clients: its name and parameters,
 * which plans pass on, and the settings that it takes.
 *
 * <p>A new one is a record with an {@link anabranch.udf.choice.Choice} on it, registered by a
 * {@link anabranch.udf.choice.ChoiceProvider}.
 */
public interface TrainingMethod extends Serializable, DeclaresCapabilities {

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

  /**
   * A method's declaration with the defaults.
   *
   * <p>Unless it supports {@link Capability#PLAIN_TRAINING}, a method needs the whole model and
   * rules out differential privacy. Unless it supports {@link Capability#INDEPENDENT_UPDATES}, it
   * rules out secure aggregation and encryption.
   */
  static Declaration declarationOf(TrainingMethod method) {
    boolean continues = method.continuity() != Continuity.NONE;
    boolean plain = !continues && method.supports().contains(Capability.PLAIN_TRAINING);
    boolean independent =
        plain || !continues && method.supports().contains(Capability.INDEPENDENT_UPDATES);
    return Declaration.of(method)
        .needingIf(!plain, Capability.WHOLE_MODEL, Capability.SAME_BLOCKS)
        .rulingOutIf(!plain, Capability.PLAIN_TRAINING)
        .rulingOutIf(!independent, Capability.INDEPENDENT_UPDATES)
        .needingIf(continues, Capability.DELTAS, Capability.WEIGHTED_MEAN, Capability.ALL_UPDATES)
        .rulingOutIf(method.continuity() == Continuity.SUMMED, Capability.SCALABLE_UPDATES);
  }

  /** What a method {@link #requires}, and the settings that its {@link #continuity} needs. */
  static List<String> requiredSettingsOf(TrainingMethod method) {
    List<String> settings = new ArrayList<>(method.requires());
    if (method.continuity() != Continuity.NONE) {
      settings.addAll(
          List.of(
              "round.trigger=synchronous", "cohort.over-selection=1", "aggregation.clipping=none"));
    }
    if (method.continuity() == Continuity.SUMMED) {
      settings.addAll(
          List.of(
              "encoding.index=dense", "encoding.transform=none", "encoding.error-feedback=false"));
    }
    return settings;
  }
}
