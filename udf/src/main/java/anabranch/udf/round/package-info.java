// SPDX-License-Identifier: Apache-2.0

/**
 * The round core: policy, time, randomness and counts. Start with {@link
 * anabranch.udf.round.Coordinator}. Nothing here knows of Flink.
 *
 * <p>The core depends on its sub-packages, and none of them on the core. {@code lifecycle}, {@code
 * registry}, {@code ledger} and {@code update} own its state, {@code feature} holds the optional
 * parts of a round, and {@code section} stores both. {@code trigger}, {@code sampling}, {@code
 * weighting} and the like are extension points.
 */
package anabranch.udf.round;
