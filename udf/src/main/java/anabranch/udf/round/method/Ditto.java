// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * @param pull λ, by which a personal model is drawn to the federation's
 */
@Choice(
    name = "ditto",
    purpose =
        "FedAvg, and each site also trains a personal model that is regularized towards the"
            + " global one. This doubles the training time.",
    source = "Li et al., arXiv 2012.04221")
public record Ditto(@Parameter(fallback = 0.5) double pull) implements TrainingMethod {}
