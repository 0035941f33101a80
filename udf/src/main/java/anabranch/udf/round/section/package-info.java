// SPDX-License-Identifier: Apache-2.0

/**
 * Stores the state of the coordinator as named sections that can be added independently.
 *
 * <p>Internal: not a supported API.
 */
package anabranch.udf.round.section;
