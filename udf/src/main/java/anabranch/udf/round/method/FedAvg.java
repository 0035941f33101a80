// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Choice;
import java.util.Set;

/** Plain training; plans say nothing of it. */
@Choice(
    name = "fedavg",
    purpose = "Plain local training. Sites keep no state except the residual of error feedback.",
    source = "McMahan et al., arXiv 1602.05629")
public record FedAvg() implements TrainingMethod {

  @Override
  public Set<Capability> supports() {
    return Set.of(Capability.PLAIN_TRAINING);
  }
}
