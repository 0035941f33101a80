// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;

/**
 * The key with which a site's process agrees on masks with other sites. The site never stores the
 * private key, so a restored folder cannot bring an earlier mask back.
 *
 * @param key X25519, public
 * @param signature by the client's key, which the other sites verify; empty if it has none
 * @param blockedPlan a plan that the site can answer only after it is reopened with this key, or 0
 */
@Internal
public record MaskKey(Bytes key, Bytes signature, long blockedPlan) {
  public static final int KEY_BYTES = 32;
}
