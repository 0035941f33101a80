// SPDX-License-Identifier: Apache-2.0

/**
 * Owners of the core state: the phase and the open round, and the newest model version.
 *
 * <p>Internal: not a supported API.
 */
package anabranch.udf.round.lifecycle;
