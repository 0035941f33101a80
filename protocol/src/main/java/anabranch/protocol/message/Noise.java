// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import java.io.Serializable;

/**
 * Gaussian noise for differential privacy.
 *
 * @param by who adds it
 * @param multiplier z, above 0: its standard deviation is z times the clip
 * @param clip L2 norm to which an update, or inside training a sample's gradient, is scaled down;
 *     above 0
 * @param honest k, at least 1: clients each add a k-th of the variance
 * @param epsilon that one client may spend; 0 for no limit
 * @param delta δ that goes with every ε, between 0 and 1
 */
public record Noise(By by, double multiplier, double clip, int honest, double epsilon, double delta)
    implements Serializable {

  /** The metric by which a trainer says that it has added noise, and in how many steps. */
  public static final String STEPS = "noisySteps";

  /** Who adds noise. */
  public enum By {
    /** To the sum of a round (McMahan et al., arXiv 1710.06963). */
    JOB,
    /** Each to its update. */
    CLIENTS,
    /** To every step, for single records (Abadi et al., arXiv 1607.00133). */
    TRAINING
  }

  public Noise {
    boolean sound =
        multiplier > 0
            && clip > 0
            && Float.isFinite((float) (multiplier * clip))
            && (float) (multiplier * clip) >= Float.MIN_NORMAL;
    if (!sound || honest < 1 || !(epsilon >= 0 && delta > 0 && delta < 1)) {
      throw new IllegalArgumentException(
          "multiplier, clip, honest, epsilon or delta of the noise is out of range");
    }
  }

  /**
   * Whether it hides a whole client, and not one of its records: all updates weigh the same then.
   */
  public boolean protectsClients() {
    return by != By.TRAINING;
  }
}
