// SPDX-License-Identifier: Apache-2.0
/**
 * The preset {@code shared-low-rank}, which is internal. See "Shared low rank" in docs/protocol.md.
 */
package anabranch.protocol.lowrank;
