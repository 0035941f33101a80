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
        "FedAvg, and beside it each client trains a model of its own that is drawn to the common "
            + "one: twice the computing.",
    source = "Li et al., arXiv 2012.04221")
public record Ditto(@Parameter(fallback = 0.5) double pull) implements TrainingMethod {}
