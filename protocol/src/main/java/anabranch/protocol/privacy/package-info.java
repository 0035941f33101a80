// SPDX-License-Identifier: Apache-2.0

/**
 * The mathematics of who may see what: envelopes, masks, ciphers that add up, and what noise is
 * worth. Clients, openers and the job share it. {@code docs/privacy.md} tells how the parts work
 * together; {@link anabranch.protocol.privacy.Masks} is the one to read first. Nothing here takes
 * its secrets from a plan's seed.
 */
package anabranch.protocol.privacy;
