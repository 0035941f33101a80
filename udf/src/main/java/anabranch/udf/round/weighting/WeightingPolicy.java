// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.weighting;

import java.io.Serializable;

/**
 * How the updates of a round are weighted.
 *
 * @param method computes the factors
 * @param maxSteps the most optimizer steps that are accepted from a client's report
 */
public record WeightingPolicy(UpdateWeighting method, long maxSteps) implements Serializable {

  public static final WeightingPolicy DEFAULT =
      new WeightingPolicy(new SampleWeighting(), 1_000_000);

  public boolean isOn() {
    return method.isOn();
  }
}
