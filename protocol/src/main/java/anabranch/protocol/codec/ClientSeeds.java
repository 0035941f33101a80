// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import anabranch.protocol.model.Digest;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/** Derives the seed of one client in one round from the plan's public seed. */
public final class ClientSeeds {

  private ClientSeeds() {}

  /** The first eight bytes of the SHA-256 of the seed (big-endian) and the client id. */
  public static long of(long planSeed, String clientId) {
    byte[] id = clientId.getBytes(StandardCharsets.UTF_8);
    byte[] both = ByteBuffer.allocate(Long.BYTES + id.length).putLong(planSeed).put(id).array();
    return ByteBuffer.wrap(Digest.ofContent(both, 0, both.length).toBytes()).getLong();
  }
}
