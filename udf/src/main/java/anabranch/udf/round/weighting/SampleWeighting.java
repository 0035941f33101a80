// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.weighting;

import anabranch.udf.choice.Choice;
import java.util.List;

/** FedAvg's weighting: every factor is 1, so only sample counts matter. */
@Choice(name = "samples", purpose = "Weights each update by its sample count only.")
public record SampleWeighting() implements UpdateWeighting {

  @Override
  public boolean isOn() {
    return false;
  }

  @Override
  public double[] factors(List<Update> updates) {
    return updates.stream().mapToDouble(update -> 1).toArray();
  }
}
