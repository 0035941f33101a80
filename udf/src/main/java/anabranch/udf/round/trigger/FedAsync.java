// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.trigger;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;

/**
 * Each update is mixed into the model as it comes, x ← (1 − αs(τ))·x + αs(τ)·x_new, or x ← x +
 * αs(τ)·Δ where clients send changes. Publishing is another matter: a version can hold several.
 *
 * @param mixing α
 * @param updates after which a version is published
 * @param staleness versions that an update may be behind
 */
@Choice(
    name = "fedasync",
    purpose =
        "Mixes each update into the model separately, ignoring sample counts, and"
            + " publishes after every `updates` updates. The paper uses `encoding.reference:"
            + " weights`.",
    source = "Xie et al., arXiv 1903.03934, algorithm 1")
public record FedAsync(
    @Parameter(fallback = 0.6, to = 1, above = true) double mixing,
    @Parameter(fallback = 1, from = 1) int updates,
    @Parameter(fallback = 100, from = 1, to = 1000) int staleness)
    implements ContinuousTrigger {}
