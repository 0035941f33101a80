// SPDX-License-Identifier: Apache-2.0

/**
 * Optional parts of a round, each with its own state. See {@link
 * anabranch.udf.round.feature.RoundFeature}.
 *
 * <p>Internal: not a supported API.
 */
package anabranch.udf.round.feature;
