// SPDX-License-Identifier: Apache-2.0

/**
 * Tells sites and operators why an update was rejected, clipped or stands out.
 *
 * <p>Internal: not a supported API.
 */
package anabranch.udf.round.notice;
