// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.message.Protection;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.privacy.MaskedParameters;
import anabranch.udf.round.update.PayloadLimit;
import java.util.List;

/** How large an update may be: what bounds the payloads that wait. */
public final class UpdateSize {

  private UpdateSize() {}

  /** Payload bytes of an update of some blocks. */
  public static long most(
      ModelManifest manifest,
      List<Integer> blocks,
      EncodingSettings encoding,
      Protection protection) {
    return blocks.stream()
        .flatMap(block -> manifest.segmentsOf(block).stream())
        .mapToLong(segment -> {
          long plain = PayloadLimit.of(manifest, segment, encoding);
          return protection.masksWideParameters() && segment.role() != Role.BUFFER
              ? MaskedParameters.payloadBytes(segment, Math.toIntExact(plain / Float.BYTES))
              : plain;
        })
        .sum();
  }
}
