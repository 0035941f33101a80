// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.weighting;

import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Declaration;
import anabranch.udf.choice.DeclaresCapabilities;
import java.io.Serializable;
import java.util.List;
import java.util.Map;

/**
 * Gives each update of a round a factor, once all of them have arrived. With the default rule the
 * model then moves by Σ wᵢ·fᵢ·Δᵢ / Σ wᵢ, where w is the weight, f the factor and Δ the delta.
 *
 * <p>Clipping and the staleness discount apply as well. Buffers, such as batch normalization
 * statistics, are averaged without the factors. An implementation must be deterministic.
 */
public interface UpdateWeighting extends Serializable, DeclaresCapabilities {

  /** The metric in which clients report their optimizer steps. */
  String STEPS = "steps";

  /** The largest factor. Factors may come from unverified metrics, so they need a limit. */
  double MAX_FACTOR = 1e9;

  /** What the job knows about one update. */
  interface Update {
    /** The weight in the mean, at least 1: normally the client's sample count. */
    long weight();

    /** The age of the model that the client started from; 0 in synchronous rounds. */
    long staleness();

    /**
     * The client's optimizer steps, from 1 to {@code aggregation.max-steps}. If the client reported
     * none, this is the number that the plan asked for, and the round report says so.
     */
    double steps();

    /**
     * The metrics as the client sent them. They are not verified, and any of them may be absent.
     */
    Map<String, Double> metrics();

    /**
     * The L2 norm of the delta over all parameters, before clipping. The job measures it on the
     * decoded update. Buffers are not included, and the norm can be 0.
     */
    default double norm() {
      throw new UnsupportedOperationException(getClass().getName() + " does not implement norm()");
    }
  }

  /** Whether {@link #factors} is called. If so, aggregation starts only when the round closes. */
  default boolean isOn() {
    return true;
  }

  /**
   * Computes the factors of a round.
   *
   * @param updates at least one, in the order of client ids
   * @return one factor from 0 to {@link #MAX_FACTOR} for each update, not all of them 0. Any other
   *     result abandons the round and leaves the model unchanged
   */
  double[] factors(List<Update> updates);

  /** A weighting's declaration, with what rescaling the updates of a round needs. */
  static Declaration declarationOf(UpdateWeighting weighting) {
    return Declaration.of(weighting)
        .needingIf(
            weighting.isOn(),
            Capability.SCALABLE_UPDATES,
            Capability.DELTAS,
            Capability.SAME_BLOCKS);
  }
}
