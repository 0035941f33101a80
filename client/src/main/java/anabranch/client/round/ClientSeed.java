// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import anabranch.protocol.codec.ClientSeeds;

/** Seeds of one client in one round, from the plan's public seed. */
final class ClientSeed {

  private ClientSeed() {}

  /** The first eight bytes of SHA-256 over the seed (big-endian) and the client id. */
  static long of(long planSeed, String clientId) {
    return ClientSeeds.of(planSeed, clientId);
  }
}
