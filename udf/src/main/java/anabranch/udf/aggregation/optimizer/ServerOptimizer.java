// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation.optimizer;

import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Declaration;
import anabranch.udf.choice.DeclaresCapabilities;
import java.io.Serializable;

/**
 * How the mean of a round moves the model. It works element by element, so it knows nothing of
 * segments, and with operations in a fixed order, so that every machine gets the same bits.
 *
 * <p>A new one is a record with an {@link anabranch.udf.choice.Choice} on it, registered by a
 * {@link anabranch.udf.choice.ChoiceProvider}.
 */
public interface ServerOptimizer extends Serializable, DeclaresCapabilities {

  /** Arrays that it keeps beside the model, each of its size; they begin with 0. */
  default int arrays() {
    return 0;
  }

  /**
   * Turns the mean change of some elements into the change that the model takes.
   *
   * @param change of the elements, from the front; replaced
   * @param count of them
   * @param own the arrays that it keeps, changed
   * @param from where the elements begin in these
   * @param step number of this step of the elements, from 1
   */
  void step(double[] change, int count, float[][] own, int from, long step);

  /**
   * The same where clients sent weights instead of changes.
   *
   * @param weights mean weights of the elements, from the front; replaced by the next ones
   * @param model weights before the step, which stand at {@code from} as well
   */
  default void stepTowards(
      double[] weights, int count, float[] model, float[][] own, int from, long step) {
    for (int i = 0; i < count; i++) {
      weights[i] -= model[from + i];
    }
    step(weights, count, own, from, step);
    for (int i = 0; i < count; i++) {
      weights[i] += model[from + i];
    }
  }

  /** An optimizer's declaration. It rules out {@link Capability#ADDITIVE_STEP} by default. */
  static Declaration declarationOf(ServerOptimizer optimizer) {
    return Declaration.of(optimizer)
        .rulingOutIf(
            !optimizer.supports().contains(Capability.ADDITIVE_STEP), Capability.ADDITIVE_STEP);
  }
}
