// SPDX-License-Identifier: Apache-2.0
package example;

import anabranch.udf.choice.Choice;
import anabranch.udf.round.weighting.UpdateWeighting;
import java.util.List;

/** Normalizes each delta by its step count. Assumes that clients use SGD without momentum. */
@Choice(
    name = "fednova",
    purpose = "Keeps clients that take more local steps from dominating the mean.",
    source = "Wang et al., arXiv 2007.07481")
public record FedNova() implements UpdateWeighting {

  @Override
  public double[] factors(List<Update> updates) {
    double weight = updates.stream().mapToDouble(Update::weight).sum();
    double meanSteps = updates.stream().mapToDouble(u -> u.weight() * u.steps()).sum() / weight;
    return updates.stream().mapToDouble(u -> meanSteps / u.steps()).toArray();
  }
}
