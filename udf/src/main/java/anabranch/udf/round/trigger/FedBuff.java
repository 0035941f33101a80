// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.trigger;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * A buffer of K updates makes a version, however old they are.
 *
 * @param updates K
 * @param staleness versions that an update may be behind
 */
@Choice(
    name = "fedbuff",
    purpose =
        "Publishes a version after every `updates` updates, from any sites. Set"
            + " `cohort.size` to about three times that number.",
    source = "Nguyen et al., arXiv 2106.06639, algorithm 1")
public record FedBuff(
    @Parameter(fallback = 10, from = 1) int updates,
    @Parameter(fallback = 100, from = 1, to = 1000) int staleness)
    implements ContinuousTrigger {}
