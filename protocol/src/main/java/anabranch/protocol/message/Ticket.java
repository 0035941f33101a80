// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Bytes;

/**
 * What openers need of a masked update.
 *
 * @param clientId whose it is
 * @param maskKey X25519, public, of this update alone
 * @param signature of it and of the round by the client's key; empty where the client has none
 */
public record Ticket(String clientId, Bytes maskKey, Bytes signature) {}
