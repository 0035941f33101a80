// SPDX-License-Identifier: Apache-2.0

/**
 * Converts coordinator state of formats 4 and 5 into named sections.
 *
 * <p>Internal: not a supported API.
 */
package anabranch.udf.round.legacy;
