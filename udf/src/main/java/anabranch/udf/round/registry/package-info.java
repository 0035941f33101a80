// SPDX-License-Identifier: Apache-2.0

/**
 * The clients that have checked in, and which of them are eligible or unresponsive.
 *
 * <p>Internal: not a supported API.
 */
package anabranch.udf.round.registry;
