// SPDX-License-Identifier: Apache-2.0

/**
 * What little memory costs when every method has the same help. Open {@link
 * anabranch.experiments.memory.Memory} first; the clients of the baselines are those of {@link
 * anabranch.experiments.scalefl}.
 */
package anabranch.experiments.memory;
