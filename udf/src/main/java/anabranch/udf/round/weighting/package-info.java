// SPDX-License-Identifier: Apache-2.0

/**
 * Per-update factors that depend on the whole round. Plug-ins implement {@link
 * anabranch.udf.round.weighting.UpdateWeighting}.
 */
package anabranch.udf.round.weighting;
