// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Choice;
import java.util.List;

/** FedPer. */
@Choice(
    name = "local-head",
    purpose =
        "The last block stays with each site (FedPer), so the global model is not usable by"
            + " itself.",
    source = "Arivazhagan et al., arXiv 1912.00818")
public record LocalHead() implements TrainingMethod {

  @Override
  public List<String> requires() {
    // The common head, which an evaluation would measure, is never trained.
    return List.of("evaluation.every=0", "encoding.reference=delta");
  }
}
