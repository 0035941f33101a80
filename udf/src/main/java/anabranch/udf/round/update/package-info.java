// SPDX-License-Identifier: Apache-2.0

/**
 * What the coordinator knows about single updates: parts, weights, norms and staleness.
 *
 * <p>Internal: not a supported API.
 */
package anabranch.udf.round.update;
