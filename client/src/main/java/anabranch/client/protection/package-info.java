// SPDX-License-Identifier: Apache-2.0

/**
 * What a client does so that nobody sees more of it than it allows: open {@link
 * anabranch.client.protection.Protector}. And the {@link anabranch.client.protection.Opener}, who
 * takes masks off sums.
 */
package anabranch.client.protection;
